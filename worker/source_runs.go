package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// progressTimeout limits the questions whether an operation is blocked, which it is not without an answer, and how many machines a
// group has.
const progressTimeout = 5 * time.Second

// lifecycleRuns implements source.LifecycleRuns.
type lifecycleRuns struct{ temporal client.Client }

// Latest implements source.LifecycleRuns.
func (r lifecycleRuns) Latest(ctx context.Context, clusterName string) (source.ClusterRun, error) {
	id := cluster.LifecycleID(clusterName)
	info, err := runs(r).info(ctx, id)
	if err != nil || info == nil {
		return source.ClusterRun{}, err
	}
	out := source.ClusterRun{Type: info.GetType().GetName(), Current: info.GetExecution().GetRunId(), Running: api.Running(info.GetStatus())}
	out.ID, out.Deletes = cmp.Or(info.GetFirstRunId(), out.Current), out.Type == api.TypeDeleteCluster
	out.Parent = info.GetParentExecution().GetWorkflowId()
	out.IsMaintenance = out.Type == api.TypeReplaceNode || out.Type == api.TypeRotateSecrets
	if !out.Running {
		return out, nil
	}
	asking, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var p api.Progress
	if v, err := r.temporal.QueryWorkflow(asking, id, out.Current, api.QueryProgress); err == nil && v.Get(&p) == nil {
		out.Blocked, out.Replaces = p.Blocked, p.Replacing != ""
	}
	if p.Kind == api.TypeRollingUpgrade {
		var s api.UpgradeStatus
		if v, err := r.temporal.QueryWorkflow(asking, id, out.Current, api.QueryUpgrade); err == nil && v.Get(&s) == nil {
			out.Blocked = cmp.Or(out.Blocked, s.Blocked) // the progress does not tell of a blocked node
			out.Waits, out.Paused = s.OnlyWaits(), s.Paused
		}
	}
	return out, nil
}

// paused is source.Sources.Paused. It asks the schedule, so that a pause in the Temporal UI counts, too.
func (r lifecycleRuns) paused(ctx context.Context, source string) (bool, error) {
	if strings.HasPrefix(source, cluster.ObjectSourcePrefix) {
		return false, nil
	}
	d, err := r.temporal.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(source)).Describe(ctx)
	if err != nil {
		return false, unlessAbsent("read the schedule of source "+source, err)
	}
	return d.Schedule.State != nil && d.Schedule.State.Paused, nil
}

// setPaused is source.Sources.SetPaused. Unlike a signal, an update that the run refuses leaves no trace in it.
func (r lifecycleRuns) setPaused(ctx context.Context, clusterName, runID string, paused bool, by, reason string) error {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	op := api.SignalResume
	if paused {
		op = api.SignalPause
	}
	update, err := r.temporal.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: cluster.LifecycleID(clusterName), RunID: runID, UpdateName: op, WaitForStage: client.WorkflowUpdateStageCompleted,
		Args: []any{api.OwnMessage{Message: api.UpgradeRequest{By: by, Reason: reason}}},
	})
	if err == nil {
		err = update.Get(ctx, nil)
	}
	return connect.Worker.Fault(op+" an upgrade", err)
}

// runResult has the fields of results that sources need; see api.ApplyResult.
type runResult struct {
	Message     string                 `json:"message"`
	Differences []driftplan.Difference `json:"differences"`
	Unknown     []string               `json:"unknown"`

	FailedAddons []string                  `json:"failedAddons"`
	WorseAddons  health.Conditions         `json:"worseAddons"`
	Pruned       wire.PruneManifestsResult `json:"pruned"`
}

// outcome is a failure unless the cluster was seen to be as its spec says. It may pass, unless people may have wanted a difference:
// another run would upgrade a node that they have skipped, and would not create an object that they have deleted. Nor would it cure an addon.
func (r runResult) outcome() source.RunOutcome {
	out := source.RunOutcome{Message: r.Message}
	met := api.ApplyResult{Differences: r.Differences, Unknown: r.Unknown}.IsMet()
	switch broken := r.WorseAddons.Failing(health.AddonHealthy); {
	case len(broken) > 0:
		out.Kind = fault.Unsafe
		out.Message = fmt.Sprintf("the change has left addon %s unhealthy: %s; revert or fix it; %s", broken[0].Key, broken[0].AddonProblem(), r.Message)
	case met && len(r.FailedAddons) > 0:
		out.Kind, out.Message = fault.Unavailable, r.Message+"; addons have failed: "+phrase.SomeNames(r.FailedAddons)
	case met && len(r.Pruned.Terminating) > 0:
		out.Kind, out.Message = fault.Unavailable, r.Message+"; deleted objects still exist: "+phrase.SomeNames(r.Pruned.Terminating)
	case met:
	case slices.ContainsFunc(driftplan.Unmet(r.Differences), func(d driftplan.Difference) bool { return d.Blocks || d.Remedy == driftplan.RemedyReapply }):
		out.Kind = fault.Unsafe
	default:
		out.Kind = fault.Unavailable
	}
	return out
}

// Outcome implements source.LifecycleRuns.
func (r lifecycleRuns) Outcome(ctx context.Context, clusterName, runID string) (source.RunOutcome, error) {
	const op = "read how an operation has ended"
	var result runResult
	err := r.temporal.GetWorkflow(ctx, cluster.LifecycleID(clusterName), runID).Get(ctx, &result)
	if err == nil {
		return result.outcome(), nil
	}
	if _, ok := errors.AsType[*serviceerror.NotFound](err); ok {
		return source.RunOutcome{}, fault.New(fault.NotFound, op, "Temporal does not know run %s", runID)
	}
	if _, ok := errors.AsType[*temporal.CanceledError](err); ok {
		return source.RunOutcome{Kind: fault.Unsafe, Message: "its run was cancelled", Stopped: true}, nil
	}
	if _, ok := errors.AsType[*temporal.TerminatedError](err); ok {
		return source.RunOutcome{Kind: fault.Unsafe, Message: "its run was terminated", Stopped: true}, nil
	}
	if app, ok := errors.AsType[*temporal.ApplicationError](err); ok {
		kind := fault.Kind(app.Type())
		if !slices.Contains(fault.Kinds(), kind) {
			kind = fault.Internal
		}
		out := source.RunOutcome{Kind: kind, Message: app.Message()}
		_ = app.Details(&out.Reason) // most errors have none
		if out.Reason == fault.LocalVolumes {
			out.Loses = r.losses(ctx, clusterName, runID)
		}
		return out, nil
	}
	if temporal.IsTimeoutError(err) {
		return source.RunOutcome{Kind: fault.Internal, Message: "its run timed out"}, nil
	}
	return source.RunOutcome{}, connect.Worker.Fault(op, err)
}

// losses returns the local volumes for which a run was refused. Without an answer there are none, and the run has just failed.
func (r lifecycleRuns) losses(ctx context.Context, clusterName, runID string) (out []string) {
	var s api.UpgradeStatus
	if v, err := r.temporal.QueryWorkflow(ctx, cluster.LifecycleID(clusterName), runID, api.QueryUpgrade); err == nil && v.Get(&s) == nil {
		for _, refusal := range s.Plan.Refusals {
			out = append(out, strings.Fields(refusal.Lose)...)
		}
	}
	return out
}

// Size implements source.LifecycleRuns.
func (r lifecycleRuns) Size(ctx context.Context, of cluster.Ref, group string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	s, err := groups(r).GroupState(ctx, of, group)
	if fault.Is(err, fault.NotFound) {
		return 0, nil // ApplyCluster starts it
	}
	n := 0
	for _, m := range s.Members {
		if !m.Surge && !m.Kept {
			n++
		}
	}
	return n, err
}

// Cancel implements source.LifecycleRuns. A run that has ended is success.
func (r lifecycleRuns) Cancel(ctx context.Context, clusterName, runID string) error {
	return unlessAbsent("cancel an operation", r.temporal.CancelWorkflow(ctx, cluster.LifecycleID(clusterName), runID))
}

// Drift implements source.LifecycleRuns.
func (r lifecycleRuns) Drift(ctx context.Context, clusterName, runID string) (wire.DriftReport, error) {
	const op = "read the drift"
	var out wire.DriftReport
	id := cluster.DriftID(clusterName)
	d, err := r.temporal.DescribeWorkflowExecution(ctx, id, runID)
	if _, absent := errors.AsType[*serviceerror.NotFound](err); absent {
		return out, fault.New(fault.NotFound, op, "Temporal does not know run %s any more", runID)
	}
	if err != nil {
		return out, connect.Worker.Fault(op, err)
	}
	if api.Running(d.GetWorkflowExecutionInfo().GetStatus()) {
		return out, fault.New(fault.NotYet, op, "it is being read")
	}
	err = r.temporal.GetWorkflow(ctx, id, runID).Get(ctx, &out)
	if app, ok := errors.AsType[*temporal.ApplicationError](err); ok {
		return out, fault.New(fault.Invalid, op, "%s", app.Message())
	}
	if _, ended := errors.AsType[*temporal.WorkflowExecutionError](err); ended {
		return out, fault.New(fault.Invalid, op, "the comparison did not end in time")
	}
	return out, connect.Worker.Fault(op, err)
}
