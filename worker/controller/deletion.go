package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/ichor-project/ichor/activities/source"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// deletionPause is the time before a failed deletion is tried again.
	deletionPause = 5 * time.Minute
	// discoveryLag is the time that API servers get to show that the CustomResourceDefinition is being deleted. They need milliseconds.
	discoveryLag = 5 * time.Second
)

// forget is called when there is no object of this name. Its cluster stays, and what is stored of it, too, so that a new
// object can go on with it.
func (r *reconciler) forget(ctx context.Context, name string) error {
	exists, err := r.sources.exists(ctx, name)
	if err != nil {
		return err
	}
	if exists {
		r.log.InfoContext(ctx, "a Cluster object is gone, and its cluster stays; to delete it: "+string(remedy.Delete(name)), "cluster", name)
		return nil
	}
	return r.sources.Sources().Delete(ctx, objectSource+name)
}

// guard gives an object the finalizer if its deletion shall delete the cluster, and removes it from others.
func (r *reconciler) guard(ctx context.Context, o *kube.ClusterObject) (*kube.ClusterObject, error) {
	has := slices.Contains(o.Finalizers, deleteCluster)
	switch wanted := o.Annotations[deleteCluster] == o.Name; {
	case wanted && !has:
		return r.sources.api.SetFinalizers(ctx, o, append(slices.Clone(o.Finalizers), deleteCluster))
	case has && !wanted:
		return r.release(ctx, o)
	}
	return o, nil
}

// release removes the finalizer of an object.
func (r *reconciler) release(ctx context.Context, o *kube.ClusterObject) (*kube.ClusterObject, error) {
	others := slices.DeleteFunc(slices.Clone(o.Finalizers), func(s string) bool { return s == deleteCluster })
	return r.sources.api.SetFinalizers(ctx, o, append([]string{}, others...))
}

// findLast reads what is known of the cluster of an object that is being deleted, with its latest operation.
func (r *reconciler) findLast(ctx context.Context, o *kube.ClusterObject) (is found, run source.ClusterRun, err error) {
	is, err = r.find(ctx, o)
	if err == nil && !is.exists() {
		// A decision that began before the deletion may create the cluster yet. The next one does nothing.
		if _, err = r.decide(ctx, objectSource+o.Name); err == nil {
			is, err = r.find(ctx, o)
		}
	}
	if err == nil {
		run, err = r.runs.Latest(ctx, o.Name)
	}
	return is, run, err
}

// owned reports whether the object of a cluster has created or adopted it, or is creating it.
func (f found) owned(run source.ClusterRun) bool {
	if f.exists() {
		return f.source.Owns(f.record, f.FollowedCluster)
	}
	return f.RunID != "" && run.Running && run.ID == f.RunID
}

// end is called while an object is being deleted, which cannot be taken back. Without the finalizer the cluster stays.
// With it the cluster is deleted first, if the object still says so, the cluster is its own, and the object does not merely go with its
// CustomResourceDefinition.
func (r *reconciler) end(ctx context.Context, o *kube.ClusterObject) (time.Duration, error) {
	if !slices.Contains(o.Finalizers, deleteCluster) {
		return 0, nil
	}
	if wait := o.DeletionTimestamp.Add(discoveryLag).Sub(r.now()); wait > 0 {
		return wait, nil
	}
	incidental, err := r.sources.api.DefinitionEnds(ctx)
	if err != nil {
		return 0, err
	}
	is, run, err := r.findLast(ctx, o)
	if err != nil {
		return 0, err
	}
	if incidental || !is.owned(run) || o.Annotations[deleteCluster] != o.Name {
		_, err := r.release(ctx, o)
		return 0, err
	}
	v := verdict{reason: reasonDeleting, message: "the cluster is being deleted; to see the progress: " + string(remedy.Watch(o.Name))}
	switch {
	case run.Running && run.Type == api.TypeDeleteCluster:
	case is.suspended():
		v = verdict{reason: reasonSuspended, stuck: true, message: "the cluster is deleted once the object is no longer " +
			"suspended: " + string(remedy.ResumeObject(o.Namespace, o.Name))}
	case run.Running:
		v.message = run.Type + " is cancelled and ends at its next safe point; then the cluster is deleted"
		if err := r.announce(ctx, o, v); err != nil {
			return 0, err
		}
		if err := r.runs.Cancel(ctx, o.Name, run.Current); err != nil {
			return 0, err
		}
	case run.Type == api.TypeDeleteCluster && !r.deletionDue(o): // it has ended, and the cluster is still there
		out, err := r.runs.Outcome(ctx, o.Name, cmp.Or(run.ID, run.Current))
		if err != nil && !fault.Is(err, fault.NotFound) {
			return 0, err
		}
		v = verdict{reason: reasonDeletionFailed, stuck: true, message: "the cluster could not be deleted; Ichor will retry soon: " + out.Message}
		return idlePause, r.report(ctx, o, is, v)
	default:
		if err := r.announce(ctx, o, v); err != nil {
			return 0, err
		}
		if err := r.delete(ctx, is.record); err != nil {
			return 0, err
		}
	}
	return busyPause, r.report(ctx, o, is, v)
}

// deletionDue reports whether a failed deletion is to be tried again. The time is in the object, since several workers
// follow it.
func (r *reconciler) deletionDue(o *kube.ClusterObject) bool {
	c := meta.FindStatusCondition(o.Status.Conditions, conditionReady)
	return c != nil && c.Reason == reasonDeletionFailed && !r.now().Before(c.LastTransitionTime.Add(deletionPause))
}

// delete starts DeleteCluster. If another worker was faster, that is success.
func (r *reconciler) delete(ctx context.Context, rec cluster.Record) error {
	name := rec.Ref.Name
	run, err := r.starter.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: r.queue, StaticSummary: name + ": delete, as requested by its custom resource",
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
		WorkflowIDReusePolicy:    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		TypedSearchAttributes: temporal.NewSearchAttributes(
			api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("lifecycle"),
			api.AttrPhase.ValueSet(string(cluster.PhaseDeleting)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
		),
	}, api.TypeDeleteCluster, api.DeleteInput{Name: name, UID: rec.Ref.UID})
	if err != nil {
		return connect.Worker.Fault("delete cluster "+name, err)
	}
	entry := audit.Entry{Action: access.Delete, Cluster: name, UID: rec.Ref.UID, Labels: rec.Labels}
	if err := r.sources.recordStart(ctx, objectSource+name, entry, run.GetRunID()); err != nil {
		r.log.WarnContext(ctx, "a run is missing in the audit trail", "cluster", name, "error", err)
	}
	return nil
}
