package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
)

// Conditions of Cluster objects. Flux, Argo CD and kubectl wait know them: Ready says whether the cluster is what the
// spec says, Reconciling that Ichor works on it, and Stalled that it waits for a person. Drifted says whether the cluster was
// changed without Ichor; a cluster that has not been compared yet lacks it.
const (
	conditionReady       = "Ready"
	conditionReconciling = "Reconciling"
	conditionStalled     = "Stalled"
	conditionDrifted     = "Drifted"
)

// Reasons of the conditions, and of events.
const (
	reasonWaiting        = "Waiting"
	reasonApplying       = "Applying"
	reasonApplied        = "Applied"
	reasonBlocked        = "Blocked"
	reasonApproval       = "ApprovalNeeded"
	reasonRefused        = "Refused"
	reasonFailed         = "Failed"
	reasonStopped        = "Stopped"
	reasonSuspended      = "Suspended"
	reasonInvalid        = "Invalid"
	reasonDeleted        = "ClusterDeleted"
	reasonDeleting       = "Deleting"
	reasonDeletionFailed = "DeletionFailed"
	reasonRetrying       = "Retrying"
	reasonDifferences    = "Differences"
	reasonNoDifference   = "NoDifference"
	reasonNotCompared    = "NotCompared"
)

// report writes the status of an object, if it has changed or is old, and records what is news as an event. Other workers may do
// the same: of two writes for one version of the object one is refused, and equal events are one.
func (r *reconciler) report(ctx context.Context, o *kube.ClusterObject, is found, v verdict) error {
	next := kube.ClusterStatus{
		ObservedGeneration: o.Generation, Phase: string(cmp.Or(is.progress.Phase, is.record.Phase)), Endpoint: is.record.Endpoint,
		KubernetesVersion: is.record.Spec.Kubernetes.Version, TalosVersion: is.record.Spec.Talos.Version,
		Conditions: slices.Clone(o.Status.Conditions), LastCheckTime: o.Status.LastCheckTime,
	}
	ready := metav1.ConditionFalse
	switch {
	case v.ready:
		ready = metav1.ConditionTrue
	case !v.stuck:
		ready = metav1.ConditionUnknown
	}
	now := metav1.NewTime(r.now())
	set := func(kind string, status metav1.ConditionStatus) {
		meta.SetStatusCondition(&next.Conditions, metav1.Condition{
			Type: kind, Status: status, Reason: v.reason, Message: v.message, ObservedGeneration: o.Generation, LastTransitionTime: now,
		})
	}
	set(conditionReady, ready)
	set(conditionReconciling, statusOf(!v.ready && !v.stuck))
	set(conditionStalled, statusOf(v.stuck))
	if d, known := drifted(o.Name, is); known {
		d.ObservedGeneration, d.LastTransitionTime = o.Generation, now
		meta.SetStatusCondition(&next.Conditions, d)
	} else {
		meta.RemoveStatusCondition(&next.Conditions, conditionDrifted)
	}
	if same(o.Status, next) && now.Sub(next.LastCheckTime.Time) < idlePause {
		return nil
	}
	next.LastCheckTime = now
	var ofHealth health.Conditions // it takes a query of each group, so it is read only when the status is written
	if is.record.Phase == cluster.PhaseReady && is.source.Owns(is.record, is.FollowedCluster) {
		ofHealth = r.conditions(ctx, is.record)
	}
	setHealth(&next, ofHealth, o, now)
	if err := r.tell(ctx, o, v); err != nil {
		return err
	}
	if err := r.tellDrift(ctx, o, next); err != nil {
		return err
	}
	return r.sources.api.SetStatus(ctx, o, next)
}

// setHealth replaces the conditions of health in a status.
func setHealth(status *kube.ClusterStatus, all health.Conditions, o *kube.ClusterObject, now metav1.Time) {
	status.Conditions = slices.DeleteFunc(status.Conditions, func(c metav1.Condition) bool {
		return slices.Contains(health.Types, health.Type(c.Type)) && !all.Has(health.Type(c.Type))
	})
	for _, c := range all {
		if c.Status != health.True {
			c.Message += "; " + string(cmp.Or(c.Remedy, "for the remedy: "+remedy.Status(o.Name)))
		}
		meta.SetStatusCondition(&status.Conditions, metav1.Condition{
			Type: string(c.Type), Status: metav1.ConditionStatus(c.Status), Reason: string(c.Reason), Message: c.Message,
			ObservedGeneration: o.Generation, LastTransitionTime: metav1.NewTime(cmp.Or(c.Since, now.Time)),
		})
	}
}

// drifted says how the cluster of an object differs from its record, if that is known.
func drifted(name string, is found) (c metav1.Condition, known bool) {
	c.Type = conditionDrifted
	switch d := is.Drift; {
	case is.State != gitops.FollowApplied || !is.exists() || d.Read.IsZero():
		return c, false
	case len(d.Found) > 0:
		c.Status, c.Reason = metav1.ConditionTrue, reasonDifferences
		c.Message = strings.Join(d.Found, "; ") + "; to compare again: " + string(remedy.Drift(name))
	case len(d.Unknown) > 0:
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, reasonNotCompared, strings.Join(d.Unknown, "; ")
	default:
		c.Status, c.Reason = metav1.ConditionFalse, reasonNoDifference
		c.Message = "the cluster has no drift, as of " + d.Read.UTC().Format(api.Minutes)
	}
	return c, true
}

func statusOf(b bool) metav1.ConditionStatus {
	if b {
		return metav1.ConditionTrue
	}
	return metav1.ConditionFalse
}

// same reports whether two statuses say the same.
func same(a, b kube.ClusterStatus) bool {
	one, err := json.Marshal(a)
	two, failed := json.Marshal(b)
	return err == nil && failed == nil && string(one) == string(two)
}

// readyLife is for how long an object stays ready without a confirmation. A single error must not stop what depends on it.
const readyLife = 2 * idlePause

// reportProblem says why an object cannot be followed now. If that lasts, it is not known to be ready; all else that its status says stays.
func (r *reconciler) reportProblem(ctx context.Context, o *kube.ClusterObject, problem error) {
	next := o.Status
	next.Conditions = slices.Clone(o.Status.Conditions)
	set := func(kind string, status metav1.ConditionStatus) {
		meta.SetStatusCondition(&next.Conditions, metav1.Condition{
			Type: kind, Status: status, Reason: reasonRetrying, Message: problem.Error(), ObservedGeneration: o.Generation,
		})
	}
	set(conditionReconciling, metav1.ConditionTrue)
	if meta.IsStatusConditionTrue(next.Conditions, conditionReady) && r.now().Sub(next.LastCheckTime.Time) >= readyLife {
		set(conditionReady, metav1.ConditionUnknown)
	}
	if same(o.Status, next) {
		return
	}
	if err := r.sources.api.SetStatus(ctx, o, next); err != nil && !fault.Is(err, fault.Conflict) {
		r.log.WarnContext(ctx, "the status of a Cluster object cannot be written", "cluster", o.Name, "error", err)
	}
}
