package sweep

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeSweeps only reports the orphans found by a worker of an older Ichor, which did not ask every group.
	changeSweeps = "sweep-by-evidence"
)
