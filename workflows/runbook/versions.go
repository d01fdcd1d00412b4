package runbook

// The change ids of version markers. Histories hold them, so they never change.
const (
	// changeRelease says which release a run follows; with a suffix, which one ran a task of an older run. See Since and NewRunDue.
	changeRelease = "release"
	// changeReset ends a run that comes from a reset; the length of the history follows it.
	changeReset = "end-after-reset-"
)
