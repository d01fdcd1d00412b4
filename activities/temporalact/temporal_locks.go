package temporalact

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Locks reads workflow ids that serve as locks, and frees those of a released cluster.
type Locks struct {
	Runs  activities.Runs
	Store activities.Store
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

// StopWorkflowsInput names a cluster that is being released.
type StopWorkflowsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes are the names of its nodes, as far as they are known.
	Nodes []string `json:"nodes,omitempty"`
}

// StopWorkflowsResult names the nodes that a workflow was changing.
type StopWorkflowsResult struct {
	Interrupted []string `json:"interrupted,omitempty"`
}

// StopWorkflows terminates all workflows of a cluster but the one with its lock and its notifications. A terminated workflow runs no
// further step, whichever release has begun it, whereas a node group that is asked to end deletes its machines. Safe to repeat.
// Errors: Conflict when it cannot be released.
func (l *Locks) StopWorkflows(ctx context.Context, in StopWorkflowsInput) (StopWorkflowsResult, error) {
	defer attempt.Heartbeat(ctx, "terminating workflows")()
	var out StopWorkflowsResult
	rec, _, err := activities.ReadRecord(ctx, l.Store, in.Ref)
	if err == nil {
		err = activities.Releasable(rec)
	}
	if err != nil {
		return out, err
	}
	// Temporal lists a run only after a moment, so known ids do not depend on that. Groups come first, since they start repairs.
	name := in.Ref.Name
	ids := slices.Concat(rec.GroupWorkflows, []string{cluster.RepairID(name), cluster.DriftID(name), cluster.SnapshotID(name)})
	for _, node := range in.Nodes {
		ids = append(ids, cluster.NodeWorkID(name, node))
	}
	listed, err := l.Stopper.Running(ctx, cluster.IDPrefix(name))
	if err != nil {
		return out, err
	}
	for _, id := range append(ids, plan.Except(listed, append(slices.Clip(ids), cluster.LifecycleID(name), cluster.NoticesID(name)))...) {
		ran, err := l.Stopper.Terminate(ctx, id, "cluster "+name+" is unmanaged")
		if err != nil {
			return out, err
		}
		if node, ok := strings.CutPrefix(id, cluster.NodeWorkID(name, "")); ok && ran {
			out.Interrupted = append(out.Interrupted, node)
		}
	}
	return out, nil
}

// Stopper ends workflows. Errors: Unavailable.
type Stopper interface {
	// Running returns the ids with a prefix of the workflows that Temporal lists as running.
	Running(ctx context.Context, prefix string) ([]string, error)
	// Terminate terminates the open run with a workflow id, and reports whether there was one.
	Terminate(ctx context.Context, workflowID, reason string) (bool, error)
}
