package api

import (
	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
)

// MemoTakeover is the memo field that holds a Takeover. It is never encrypted, and later runs of the workflow inherit it.
const MemoTakeover = "ichorTakeover"

// Takeover names a run of an older release that workers no longer replay. A worker has terminated it, and has started another run with
// its input in the same request.
type Takeover struct {
	// RunID is the terminated run, and FirstRunID the first one of its workflow.
	RunID      string `json:"runID"`
	FirstRunID string `json:"firstRunID"`
	// Parent is the id of the workflow that had started it, if one had.
	Parent string `json:"parent,omitempty"`
	// Release is the version of its worker.
	Release string `json:"release"`
}

// String says what has happened.
func (t Takeover) String() string {
	return "taken over from run " + t.RunID + " of Ichor " + t.Release + ", which this release cannot replay"
}

// TakeoverIn returns the takeover with which a workflow began, if it did.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func TakeoverIn(memo *commonpb.Memo) (t Takeover, ok bool) {
	field := memo.GetFields()[MemoTakeover]
	ok = field != nil && converter.GetDefaultDataConverter().FromPayload(field, &t) == nil
	return t, ok
}
