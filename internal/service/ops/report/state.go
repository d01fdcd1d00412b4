package report

import "slices"

// State is the one word for a cluster, an operation or a source. Package ops derives it; commands and pages only show it.
type State string

// The states that all three can have.
const (
	// Troubled has a problem, and Waiting only such as wait for a person.
	Troubled State = "problem"
	Waiting  State = "waiting"
	Failed   State = "failed"
	Unknown  State = "unknown"
	Paused   State = "paused"
)

// The states of clusters. A Degraded one has no problem, but a failure that Ichor will try again, or a warning of which people are alerted.
const (
	Degraded  State = "degraded"
	Healthy   State = "healthy"
	Creating  State = "creating"
	Deleting  State = "deleting"
	Deleted   State = "deleted"
	Unmanaged State = "unmanaged"
)

// The states of operations. One that has ended otherwise has Temporal's word for that.
const (
	Running       State = "running"
	NeedsApproval State = "needs approval"
	Blocked       State = "blocked"
	Completed     State = "completed"
)

// The states of sources.
const (
	Syncing     State = "syncing"
	RollingOut  State = "rolling out"
	Halted      State = "halted"
	Unreachable State = "unreachable"
	Refused     State = "refused"
)

// StateOf returns the state that problems give their subject; empty if there are none.
func StateOf(all []Problem) State {
	switch {
	case slices.ContainsFunc(all, func(p Problem) bool { return !p.WaitsForPerson() }):
		return Troubled
	case len(all) > 0:
		return Waiting
	}
	return ""
}
