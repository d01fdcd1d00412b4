package temporalact

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
)

// FormerRunInput names a run that was taken over, and what is wanted of it.
type FormerRunInput struct {
	WorkflowID string `json:"workflowID"`
	RunID      string `json:"runID"`
	// Messages are names of signals and updates. Memo is that of a memo field, or empty.
	Messages []string `json:"messages,omitempty"`
	Memo     string   `json:"memo,omitempty"`
}

// FormerRun is what the history and the memo of a run tell without a replay.
type FormerRun struct {
	// Memo is empty if the run lacks the field.
	Memo json.RawMessage `json:"memo,omitempty"`
	// Messages are the signals, and the updates that have not failed, oldest first.
	Messages []FormerMessage `json:"messages,omitempty"`
	// Started are the types of its activities and children, and Children the workflow ids of those that had not completed.
	Started  []string `json:"started,omitempty"`
	Children []string `json:"children,omitempty"`
}

// HasStarted reports whether the run has started an activity or a child of one of the types.
func (r FormerRun) HasStarted(types ...string) bool {
	return slices.ContainsFunc(r.Started, func(name string) bool { return slices.Contains(types, name) })
}

// FormerMessage is a signal or an update.
type FormerMessage struct {
	EventID int64           `json:"eventID"`
	At      time.Time       `json:"at"`
	Name    string          `json:"name"`
	Payload json.RawMessage `json:"payload,omitempty"`
	// UpdateID is empty for a signal. Result is empty unless the update has ended.
	UpdateID string          `json:"updateID,omitempty"`
	Result   json.RawMessage `json:"result,omitempty"`
}

// ReadFormerRun reads the history and the memo of a run that was taken over. Errors: NotFound, Unavailable.
func (l *Locks) ReadFormerRun(ctx context.Context, in FormerRunInput) (FormerRun, error) {
	defer attempt.Heartbeat(ctx, "reading the history")()
	return l.Former(ctx, in)
}
