package notice

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeWithoutStore sends messages to the last known receivers while the store cannot be read.
	changeWithoutStore = "notices-without-store"
)
