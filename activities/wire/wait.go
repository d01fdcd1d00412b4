package wire

import "time"

// SignalWait carries a Wait from an activity to its workflow, and from a child workflow to its parent.
const SignalWait = "wait"

// CallPrefix begins the IDs of the activities whose workflows take SignalWait.
const CallPrefix = "call-"

// Wait is why an activity takes long: what it waits for or keeps failing on, and the remedy.
type Wait struct {
	// ID is that of the activity, or of the child workflow or the node group that runs it.
	ID string `json:"id"`
	// What is the summary of the activity, and Since when it was scheduled.
	What  string    `json:"what,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Observation is as it was at the time Seen. An empty one takes the last back.
	Observation
	Seen time.Time `json:"seen,omitzero"`
}

// String returns the activity and what it has seen, without the remedy.
func (w Wait) String() string { return w.What + ": " + w.Observation.String() }

// lasting is the time after which an obstacle is not expected to pass by itself. It is half the default time of a drain.
const lasting = 5 * time.Minute

// NeedsPerson reports whether an error, or an obstacle that has a remedy, has lasted.
func (w Wait) NeedsPerson() bool {
	return (w.Remedy != "" || w.LastError != "") && w.Seen.Sub(w.Since) >= lasting
}
