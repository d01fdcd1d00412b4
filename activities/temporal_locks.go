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

// Locks reads workflow ids that serve as locks.
type Locks struct {
	Runs Runs
	// Paused reports whether the run with a cluster's lock is a change that a person has paused. Errors: Unavailable.
	Paused func(ctx context.Context, workflowID string) (bool, error)
}

// FindHolderInput names a lock by its workflow id.
type FindHolderInput struct {
	WorkflowID string `json:"workflowID"`
	// Pause asks for FindHolderResult.Paused, too.
	Pause bool `json:"pause,omitempty"`
}

// FindHolderResult is the run that holds the lock; empty when it is free.
type FindHolderResult struct {
	RunID  string `json:"runID,omitempty"`
	Type   string `json:"type,omitempty"`
	Paused bool   `json:"paused,omitempty"`
}

// FindHolder returns the run that holds a lock, and whether it is paused. It reads only.
func (l *Locks) FindHolder(ctx context.Context, in FindHolderInput) (FindHolderResult, error) {
	defer attempt.Heartbeat(ctx, "reading the lock")()
	run, kind, err := l.Runs.Holder(ctx, in.WorkflowID)
	out := FindHolderResult{RunID: run, Type: kind}
	if err == nil && in.Pause && run != "" && l.Paused != nil {
		out.Paused, err = l.Paused(ctx, in.WorkflowID)
	}
	return out, err
}
