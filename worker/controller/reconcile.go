package controller

import (
	"context"
	"log/slog"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// busyPause is the time between two reads of an object whose cluster is being changed, and idlePause of others.
	// Changes of objects are seen at once.
	busyPause = 10 * time.Second
	idlePause = 5 * time.Minute
	// decisionTimeout limits the wait for one run of FollowSource, and decisionRunTimeout that run, so that one which
	// no worker can continue does not prevent all later ones.
	decisionTimeout    = 2 * time.Minute
	decisionRunTimeout = time.Hour
)

// workflowStarter starts workflows. client.Client implements it.
type workflowStarter interface {
	ExecuteWorkflow(ctx context.Context, options client.StartWorkflowOptions, workflow any, args ...any) (client.WorkflowRun, error)
}

// reconciler lets clusters follow Cluster objects. Every worker runs one. They may do the same at the same time: the
// id of FollowSource is the lock of an object, in which it is decided what to do, and the id of ApplyCluster that of its
// cluster.
type reconciler struct {
	sources  Sources
	runs     source.LifecycleRuns
	starter  workflowStarter
	progress func(ctx context.Context, clusterName string) api.Progress
	// conditions returns those of a cluster that is recorded as ready.
	conditions func(context.Context, cluster.Record) health.Conditions
	queue      string
	log        *slog.Logger
	now        func() time.Time
}

// found is what is known of the cluster of an object.
type found struct {
	gitops.FollowedCluster
	source   gitops.GitSource
	record   cluster.Record
	progress api.Progress
	// behind says that the newest version of the object has to be read, or its documents again.
	behind bool
	// retried is the last value of the annotation retry that was handled.
	retried string
}

func (f found) exists() bool {
	return f.record.Ref.Name != "" && f.record.Phase.Managed()
}

func (f found) suspended() bool { return len(f.source.Paused) > 0 }

// reconcile implements kube.Reconcile.
func (r *reconciler) reconcile(ctx context.Context, name string) (time.Duration, error) {
	o, err := r.sources.object(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return 0, r.forget(ctx, name)
	}
	if err != nil {
		return 0, err
	}
	if o.DeletionTimestamp != nil {
		pause, err := r.end(ctx, o)
		if fault.ReasonOf(err) == fault.NamespaceDeleted {
			// That is no consent to delete clusters, and the namespace would wait for the finalizer for ever.
			_, err = r.release(ctx, o)
		}
		return pause, err
	}
	if o, err = r.guard(ctx, o); err != nil {
		return 0, err
	}
	is, err := r.follow(ctx, o)
	if err != nil {
		if ctx.Err() == nil {
			r.reportProblem(ctx, o, err)
		}
		return 0, err
	}
	pause := idlePause
	if !is.State.Settled() || is.behind && is.State != gitops.FollowInvalid || is.Drift.Run != "" {
		pause = busyPause
	}
	return pause, r.report(ctx, o, is, explain(o, is))
}

// follow lets FollowSource decide about an object, if there is something to decide, and returns what is known then.
func (r *reconciler) follow(ctx context.Context, o *kube.ClusterObject) (found, error) {
	is, err := r.find(ctx, o)
	if err != nil {
		return is, err
	}
	due, err := r.due(ctx, is)
	if err != nil {
		return is, err
	}
	if due {
		problem, err := r.decide(ctx, objectSource+o.Name)
		if err == nil && problem != "" {
			err = fault.New(fault.Unavailable, "follow Cluster "+o.Name, "%s", problem)
		}
		if err != nil {
			return is, err
		}
		if is, err = r.find(ctx, o); err != nil {
			return is, err
		}
	}
	if is.State == gitops.FollowApplying {
		is.progress = r.progress(ctx, o.Name)
	}
	return is, nil
}

// find reads what is stored of an object and its cluster.
func (r *reconciler) find(ctx context.Context, o *kube.ClusterObject) (found, error) {
	is := found{source: r.sources.sourceOf(o)}
	status, err := r.sources.SourceStatus(ctx, is.source)
	if err != nil {
		return is, err
	}
	again := status.Retry.Commit != "" && !r.now().Before(status.Retry.After)
	is.behind, is.retried = status.Head != r.sources.head(o) || again, status.Retried
	if len(status.Clusters) > 0 {
		is.FollowedCluster = status.Clusters[0]
	}
	is.record, _, err = r.sources.Record(ctx, o.Name)
	if fault.Is(err, fault.NotFound) {
		err = nil
	}
	return is, err
}

// due reports whether FollowSource has something to decide.
func (r *reconciler) due(ctx context.Context, is found) (bool, error) {
	if is.State == gitops.FollowDeleted && is.record.Phase == cluster.PhaseReady && is.record.Ref.UID == is.UID { // it was recovered
		return true, nil
	}
	if is.behind || is.State.Settled() && !source.AsksForSize(is.FollowedCluster) {
		return is.behind || r.driftDue(ctx, is), nil
	}
	run, err := r.runs.Latest(ctx, is.Name)
	if err != nil || !run.Running {
		return !r.now().Before(is.Retry) && (is.RunID != "" || !is.suspended()), err
	}
	// An idle run for an earlier version of the object is cancelled.
	return run.ID == is.RunID && is.Applying != is.Digest && run.Idle() && !is.suspended(), nil
}

// driftDue reports whether the cluster has to be compared with its record, or such a comparison has ended.
func (r *reconciler) driftDue(ctx context.Context, is found) bool {
	if !is.exists() || !source.DriftDue(is.FollowedCluster, r.now()) {
		return false
	}
	if is.Drift.Run == "" {
		return true
	}
	_, err := r.runs.Drift(ctx, is.Name, is.Drift.Run)
	return !fault.Is(err, fault.NotYet, fault.Unavailable)
}

// decide runs FollowSource, or waits for the run that another worker has begun. It returns the problem of the source.
func (r *reconciler) decide(ctx context.Context, source string) (problem string, err error) {
	op := "follow " + source
	ctx, cancel := context.WithTimeout(ctx, decisionTimeout)
	defer cancel()
	run, err := r.starter.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.GitSourceID(source), TaskQueue: r.queue, WorkflowRunTimeout: decisionRunTimeout,
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
		WorkflowIDReusePolicy:    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
	}, api.TypeFollowSource, api.FollowSourceInput{Source: source})
	if err != nil {
		return "", connect.Worker.Fault(op, err)
	}
	var out api.FollowSourceResult
	err = run.Get(ctx, &out)
	return out.Problem, connect.Worker.Fault(op, err)
}
