package image

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeBuildFirst waits for the Image Factory to build an image before the cloud imports it.
	changeBuildFirst = "build-image-first"
)
