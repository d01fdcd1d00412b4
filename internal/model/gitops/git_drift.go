package gitops

import "time"

// What a Git source does when one of its clusters has drifted.
const (
	DriftTell    = "tell" // the default
	DriftCorrect = "correct"
)

// FollowDrifted is the state in messages about drift. The state of the cluster stays FollowApplied.
const FollowDrifted FollowState = "drifted"

// ShowsDrift reports whether the cluster is compared with its record: it has all of a spec from its source, and no run changes that.
func (c FollowedCluster) ShowsDrift() bool {
	return c.State == FollowApplied || c.State == FollowHeld && c.Applied != ""
}

// FollowedDrift says how a cluster differs from what a source has applied.
type FollowedDrift struct {
	// Next is when the next comparison is due. Run is one whose outcome is not known yet.
	Next time.Time `json:"next,omitzero"`
	Run  string    `json:"run,omitempty"`
	// Of identifies the recorded spec and the latest operation when Run began.
	Of string `json:"of,omitempty"`
	// Read is when the last comparison ended. Found are its differences, and Unknown is what it could not compare.
	Read    time.Time `json:"read,omitzero"`
	Found   []string  `json:"found,omitempty"`
	Unknown []string  `json:"unknown,omitempty"`
	// Correcting is the run of ApplyCluster that puts right what it can, and Tried identifies what that was. The same is not
	// tried again until it has gone in between. Failure says why the run failed.
	Correcting string `json:"correcting,omitempty"`
	Tried      string `json:"tried,omitempty"`
	Failure    string `json:"failure,omitempty"`
	// Reported is the last drift that the webhook got.
	Reported string `json:"reported,omitempty"`
}
