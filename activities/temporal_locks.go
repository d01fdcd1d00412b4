package activities

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
)

// Runs reads the state of workflows.
type Runs interface {
	// Holder returns the id and the type of the open run with a workflow id; empty when there is
	// none. Errors: Unavailable.
	Holder(ctx context.Context, workflowID string) (runID, workflowType string, err error)
}

// Locks reads workflow ids that serve as locks, and frees those of a released cluster.
type Locks struct {
	Runs  Runs
	Store Store
	// Stopper may be nil in tests of other activities.
	Stopper Stopper
	// Paused reports whether the run with a cluster's lock is a change that a person has paused. Errors: Unavailable.
	Paused func(ctx context.Context, workflowID string) (bool, error)
}

// FindHolderInput names a lock by its workflow id.
type FindHolderInput struct {
	WorkflowID string `json:"workflowID"`
	// PauseOf is the name of the cluster with this lock. It asks for FindHolderResult.Paused, too.
	PauseOf string `json:"pauseOf,omitempty"`
}

// FindHolderResult is the run that holds the lock; empty when it is free.
type FindHolderResult struct {
	RunID  string `json:"runID,omitempty"`
	Type   string `json:"type,omitempty"`
	Paused bool   `json:"paused,omitempty"`
}

// FindHolder returns the run that holds a lock, and whether the changes of its cluster are paused. It reads only.
func (l *Locks) FindHolder(ctx context.Context, in FindHolderInput) (FindHolderResult, error) {
	defer attempt.Heartbeat(ctx, "reading the lock")()
	run, kind, err := l.Runs.Holder(ctx, in.WorkflowID)
	out := FindHolderResult{RunID: run, Type: kind}
	if err != nil || in.PauseOf == "" || l.Paused == nil {
		return out, err
	}
	if run != "" { // it may not have recorded its pause yet
		if out.Paused, err = l.Paused(ctx, in.WorkflowID); err != nil || out.Paused {
			return out, err
		}
	}
	rec, _, err := l.Store.Record(ctx, in.PauseOf)
	out.Paused = rec.Pause.Active()
	return out, err
}
