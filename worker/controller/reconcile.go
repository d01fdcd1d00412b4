package controller

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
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
	// deletionPause is the time before a failed deletion is tried again.
	deletionPause = 5 * time.Minute
)

// workflowStarter starts workflows. client.Client implements it.
type workflowStarter interface {
	ExecuteWorkflow(ctx context.Context, options client.StartWorkflowOptions, workflow any, args ...any) (client.WorkflowRun, error)
}

// objectFollower lets clusters follow Cluster objects. Every worker runs one. They may do the same at the same time: the
// id of FollowSource is the lock of an object, in which it is decided what to do, and the id of ApplyCluster that of its
// cluster.
type objectFollower struct {
	sources  Sources
	runs     activities.LifecycleRuns
	starter  workflowStarter
	progress func(ctx context.Context, clusterName string) api.Progress
	queue    string
	log      *slog.Logger
	now      func() time.Time
}

// found is what is known of the cluster of an object.
type found struct {
	cluster.FollowedCluster
	source   cluster.GitSource
	record   cluster.Record
	progress api.Progress
	// behind says that the newest version of the object has to be read, or its documents again.
	behind bool
}

func (f found) exists() bool {
	return f.record.Ref.Name != "" && f.record.Phase != cluster.PhaseDeleted
}

func (f found) suspended() bool { return len(f.source.Paused) > 0 }

// reconcile implements kube.Reconcile.
func (f *objectFollower) reconcile(ctx context.Context, name string) (time.Duration, error) {
	o, err := f.sources.object(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return 0, f.forget(ctx, name)
	}
	if err != nil {
		return 0, err
	}
	if o.DeletionTimestamp != nil {
		pause, err := f.end(ctx, o)
		if fault.ReasonOf(err) == fault.NamespaceDeleted {
			// That is no consent to delete clusters, and the namespace would wait for the finalizer for ever.
			_, err = f.release(ctx, o)
		}
		return pause, err
	}
	if o, err = f.guard(ctx, o); err != nil {
		return 0, err
	}
	is, err := f.follow(ctx, o)
	if err != nil {
		if ctx.Err() == nil {
			f.reportProblem(ctx, o, err)
		}
		return 0, err
	}
	pause := idlePause
	if !is.State.Settled() || is.behind && is.State != cluster.FollowInvalid || is.Drift.Run != "" {
		pause = busyPause
	}
	return pause, f.report(ctx, o, is, explain(o, is))
}

// forget is called when there is no object of this name. Its cluster stays, and what is stored of it, too, so that a new
// object can go on with it.
func (f *objectFollower) forget(ctx context.Context, name string) error {
	exists, err := f.sources.exists(ctx, name)
	if err != nil {
		return err
	}
	if exists {
		f.log.InfoContext(ctx, "a Cluster object is gone, and its cluster stays; to delete it: ichor delete "+name, "cluster", name)
		return nil
	}
	return f.sources.DeleteSource(ctx, objectSource+name)
}

// guard gives an object the finalizer if its deletion shall delete the cluster, and removes it from others.
func (f *objectFollower) guard(ctx context.Context, o *kube.ClusterObject) (*kube.ClusterObject, error) {
	has := slices.Contains(o.Finalizers, deleteCluster)
	switch wanted := o.Annotations[deleteCluster] == o.Name; {
	case wanted && !has:
		return f.sources.api.SetFinalizers(ctx, o, append(slices.Clone(o.Finalizers), deleteCluster))
	case has && !wanted:
		return f.release(ctx, o)
	}
	return o, nil
}

// release removes the finalizer of an object.
func (f *objectFollower) release(ctx context.Context, o *kube.ClusterObject) (*kube.ClusterObject, error) {
	others := slices.DeleteFunc(slices.Clone(o.Finalizers), func(s string) bool { return s == deleteCluster })
	return f.sources.api.SetFinalizers(ctx, o, append([]string{}, others...))
}

// follow lets FollowSource decide about an object, if there is something to decide, and returns what is known then.
func (f *objectFollower) follow(ctx context.Context, o *kube.ClusterObject) (found, error) {
	is, err := f.find(ctx, o)
	if err != nil {
		return is, err
	}
	due, err := f.due(ctx, is)
	if err != nil {
		return is, err
	}
	if due {
		problem, err := f.decide(ctx, objectSource+o.Name)
		if err == nil && problem != "" {
			err = fault.New(fault.Unavailable, "follow Cluster "+o.Name, "%s", problem)
		}
		if err != nil {
			return is, err
		}
		if is, err = f.find(ctx, o); err != nil {
			return is, err
		}
	}
	if is.State == cluster.FollowApplying {
		is.progress = f.progress(ctx, o.Name)
	}
	return is, nil
}

// find reads what is stored of an object and its cluster.
func (f *objectFollower) find(ctx context.Context, o *kube.ClusterObject) (found, error) {
	is := found{source: f.sources.sourceOf(o)}
	status, err := f.sources.SourceStatus(ctx, is.source)
	if err != nil {
		return is, err
	}
	again := status.Retry.Commit != "" && !f.now().Before(status.Retry.After)
	is.behind = status.Head != f.sources.head(o) || again
	if len(status.Clusters) > 0 {
		is.FollowedCluster = status.Clusters[0]
	}
	is.record, _, err = f.sources.Record(ctx, o.Name)
	if fault.Is(err, fault.NotFound) {
		err = nil
	}
	return is, err
}

// due reports whether FollowSource has something to decide.
func (f *objectFollower) due(ctx context.Context, is found) (bool, error) {
	if is.behind || is.State.Settled() && !activities.AsksForSize(is.FollowedCluster) {
		return is.behind || f.driftDue(ctx, is), nil
	}
	run, err := f.runs.Latest(ctx, is.Name)
	if err != nil || !run.Running {
		return !f.now().Before(is.Retry) && (is.RunID != "" || !is.suspended()), err
	}
	// An idle run for an earlier version of the object is cancelled.
	return run.ID == is.RunID && is.Applying != is.Digest && run.Idle() && !is.suspended(), nil
}

// driftDue reports whether the cluster has to be compared with its record, or such a comparison has ended.
func (f *objectFollower) driftDue(ctx context.Context, is found) bool {
	if !is.exists() || !activities.DriftDue(is.FollowedCluster, f.now()) {
		return false
	}
	if is.Drift.Run == "" {
		return true
	}
	_, err := f.runs.Drift(ctx, is.Name, is.Drift.Run)
	return !fault.Is(err, fault.NotYet, fault.Unavailable)
}

// decide runs FollowSource, or waits for the run that another worker has begun. It returns the problem of the source.
func (f *objectFollower) decide(ctx context.Context, source string) (problem string, err error) {
	op := "follow " + source
	ctx, cancel := context.WithTimeout(ctx, decisionTimeout)
	defer cancel()
	run, err := f.starter.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.GitSourceID(source), TaskQueue: f.queue, WorkflowRunTimeout: decisionRunTimeout,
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

// findLast reads what is known of the cluster of an object that is being deleted, with its latest operation.
func (f *objectFollower) findLast(ctx context.Context, o *kube.ClusterObject) (is found, run activities.ClusterRun, err error) {
	is, err = f.find(ctx, o)
	if err == nil && !is.exists() {
		// A decision that began before the deletion may create the cluster yet. The next one does nothing.
		if _, err = f.decide(ctx, objectSource+o.Name); err == nil {
			is, err = f.find(ctx, o)
		}
	}
	if err == nil {
		run, err = f.runs.Latest(ctx, o.Name)
	}
	return is, run, err
}

// owned reports whether the object of a cluster has created or adopted it, or is creating it.
func (f found) owned(run activities.ClusterRun) bool {
	if f.exists() {
		return f.source.Owns(f.record, f.FollowedCluster)
	}
	return f.RunID != "" && run.Running && run.ID == f.RunID
}

// end is called while an object is being deleted, which cannot be taken back. Without the finalizer the cluster stays.
// With it the cluster is deleted first, if the object still says so and the cluster is its own.
func (f *objectFollower) end(ctx context.Context, o *kube.ClusterObject) (time.Duration, error) {
	if !slices.Contains(o.Finalizers, deleteCluster) {
		return 0, nil
	}
	is, run, err := f.findLast(ctx, o)
	if err != nil {
		return 0, err
	}
	if !is.owned(run) || o.Annotations[deleteCluster] != o.Name {
		_, err := f.release(ctx, o)
		return 0, err
	}
	v := verdict{reason: reasonDeleting, message: "the cluster is being deleted; to see the progress: ichor watch " + o.Name}
	switch {
	case run.Running && run.Type == api.TypeDeleteCluster:
	case is.suspended():
		v = verdict{reason: reasonSuspended, stuck: true, message: "the cluster is deleted once the object is no longer " +
			"suspended: " + annotate(o) + suspend + "-"}
	case run.Running:
		v.message = run.Type + " is cancelled and ends at its next safe point; then the cluster is deleted"
		if err := f.announce(ctx, o, v); err != nil {
			return 0, err
		}
		if err := f.runs.Cancel(ctx, o.Name, run.Current); err != nil {
			return 0, err
		}
	case run.Type == api.TypeDeleteCluster && !f.deletionDue(o): // it has ended, and the cluster is still there
		out, err := f.runs.Outcome(ctx, o.Name, cmp.Or(run.ID, run.Current))
		if err != nil && !fault.Is(err, fault.NotFound) {
			return 0, err
		}
		v = verdict{reason: reasonDeletionFailed, stuck: true, message: "the cluster could not be deleted; Ichor will retry soon: " + out.Message}
		return idlePause, f.report(ctx, o, is, v)
	default:
		if err := f.announce(ctx, o, v); err != nil {
			return 0, err
		}
		if err := f.delete(ctx, is.record); err != nil {
			return 0, err
		}
	}
	return busyPause, f.report(ctx, o, is, v)
}

// announce records an event before something is done for a deleted object. A namespace that is being deleted refuses that, with
// the reason NamespaceDeleted.
func (f *objectFollower) announce(ctx context.Context, o *kube.ClusterObject, v verdict) error {
	return f.sources.api.Emit(ctx, o, objectVersion(o)+"/"+v.reason, false, v.reason, v.message)
}

// deletionDue reports whether a failed deletion is to be tried again. The time is in the object, since several workers
// follow it.
func (f *objectFollower) deletionDue(o *kube.ClusterObject) bool {
	c := meta.FindStatusCondition(o.Status.Conditions, conditionReady)
	return c != nil && c.Reason == reasonDeletionFailed && !f.now().Before(c.LastTransitionTime.Add(deletionPause))
}

// delete starts DeleteCluster. If another worker was faster, that is success.
func (f *objectFollower) delete(ctx context.Context, rec cluster.Record) error {
	name := rec.Ref.Name
	_, err := f.starter.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: f.queue, StaticSummary: name + ": delete, as requested by its custom resource",
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
		WorkflowIDReusePolicy:    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		TypedSearchAttributes: temporal.NewSearchAttributes(
			api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("lifecycle"),
			api.AttrPhase.ValueSet(string(cluster.PhaseDeleting)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
		),
	}, api.TypeDeleteCluster, api.DeleteInput{Name: name, UID: rec.Ref.UID})
	return connect.Worker.Fault("delete cluster "+name, err)
}
