package apply

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeCorrects puts right what was changed without Ichor.
	changeCorrects = "apply-corrects"
	// changeOwner stops the run of a source that has found the cluster of another.
	changeOwner = "apply-asks-owner"
)
