package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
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

// verdict is what people read about an object. It is stuck if it waits for a person.
type verdict struct {
	reason, message string
	ready, stuck    bool
}

// annotate is the beginning of the command that annotates an object. Flux takes back what other field managers have set.
func annotate(o *kube.ClusterObject) string {
	return fmt.Sprintf("kubectl -n %s annotate --overwrite --field-manager=flux-client-side-apply clusters.ichor.dev %s ", o.Namespace, o.Name)
}

// explain says how far the cluster of an object is, and which command helps.
func explain(o *kube.ClusterObject, is found) verdict {
	name := o.Name
	tryAgain := annotate(o) + retry + "=$(date +%s)"
	stuck := func(reason, format string, args ...any) verdict {
		return verdict{reason: reason, message: fmt.Sprintf(format, args...), stuck: true}
	}
	const again = "delete this object and apply it again to recreate the cluster"
	if is.State == cluster.FollowApplied && is.exists() && !is.source.MayChange(is.record, is.FollowedCluster) {
		is.State = cluster.FollowRefused // as the source finds before its next comparison
	}
	switch is.State {
	case cluster.FollowApplied:
		if !is.exists() {
			return stuck(reasonDeleted, "the cluster was deleted; %s", again)
		}
		return verdict{reason: reasonApplied, message: cmp.Or(is.Message, "the cluster matches the spec"), ready: true}
	case cluster.FollowApplying:
		if blocked := cmp.Or(is.progress.Blocked, is.Message); blocked != "" {
			return stuck(reasonBlocked, "%s; for the remedy: ichor status %s", blocked, name)
		}
		return verdict{reason: reasonApplying, message: stepText(is.progress) + "to see more: ichor watch " + name}
	case cluster.FollowApproval:
		return stuck(reasonApproval, "the spec deletes parts of the cluster; to approve that: %s%s=%s",
			annotate(o), removeGroups, strings.Join(is.Removes, ","))
	case cluster.FollowRefused:
		if is.exists() && !is.source.Owns(is.record, is.FollowedCluster) {
			return stuck(reasonRefused, "%s", notOwned(name, is))
		}
		if is.record.Phase != cluster.PhaseReady {
			return stuck(reasonRefused, "%s; to continue: %s", is.Message, tryAgain)
		}
		return stuck(reasonRefused, "%s", is.Message)
	case cluster.FollowStopped:
		return stuck(reasonStopped, "%s; to continue: %s", is.Message, tryAgain)
	case cluster.FollowFailed:
		return stuck(reasonFailed, "%s; for the remedy: ichor status %s; to try again: %s", is.Message, name, tryAgain)
	case cluster.FollowInvalid:
		return stuck(reasonInvalid, "%s", is.Message)
	case cluster.FollowDeleted, cluster.FollowMissing:
		return stuck(reasonDeleted, "the cluster was deleted; %s", again)
	}
	if is.suspended() {
		return stuck(reasonSuspended, "the spec is applied once the object is no longer suspended: %s%s-", annotate(o), suspend)
	}
	return verdict{reason: reasonWaiting, message: cmp.Or(is.Message, "the change will start soon")}
}

// notOwned says whose the cluster of an object is, and how the object gets it.
func notOwned(name string, is found) string {
	why := "the cluster exists, and this object has not created it"
	if o := is.record.Owner; o.Source != "" && o.Source != is.source.Name {
		why = "the cluster belongs to " + o.String()
	}
	if is.source.Adopts(name) {
		return fmt.Sprintf("%s, which took it over after this object was allowed to adopt it; to adopt it again, "+
			"Ichor's administrator must remove %s from the worker's --custom-resources-adopt, wait until this message changes, and add it again", why, name)
	}
	return why + "; Ichor's administrator can allow this object to change the cluster, with the worker's --custom-resources-adopt " + name
}

// stepText names the step that an operation is at.
func stepText(p api.Progress) string {
	i := slices.IndexFunc(p.Steps, func(s api.StepStatus) bool { return s.State == api.StepDoing || s.State == api.StepPaused })
	if i < 0 {
		return ""
	}
	s := p.Steps[i]
	text := fmt.Sprintf("step %d of %d: %s", i+1, len(p.Steps), s.Name)
	if s.Detail != "" {
		text += ", " + s.Detail
	}
	return text + "; "
}

// report writes the status of an object, if it has changed or is old, and records what is news as an event. Other workers may do
// the same: of two writes for one version of the object one is refused, and equal events are one.
func (f *objectFollower) report(ctx context.Context, o *kube.ClusterObject, is found, v verdict) error {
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
	now := metav1.NewTime(f.now())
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
	if err := f.tell(ctx, o, v); err != nil {
		return err
	}
	if err := f.tellDrift(ctx, o, next); err != nil {
		return err
	}
	return f.sources.api.SetStatus(ctx, o, next)
}

// drifted says how the cluster of an object differs from its record, if that is known.
func drifted(name string, is found) (c metav1.Condition, known bool) {
	c.Type = conditionDrifted
	switch d := is.Drift; {
	case is.State != cluster.FollowApplied || !is.exists() || d.Read.IsZero():
		return c, false
	case len(d.Found) > 0:
		c.Status, c.Reason = metav1.ConditionTrue, reasonDifferences
		c.Message = strings.Join(d.Found, "; ") + "; to compare again: ichor status " + name + " --drift"
	case len(d.Unknown) > 0:
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, reasonNotCompared, strings.Join(d.Unknown, "; ")
	default:
		c.Status, c.Reason = metav1.ConditionFalse, reasonNoDifference
		c.Message = "the cluster has no drift, as of " + d.Read.UTC().Format(api.Minutes)
	}
	return c, true
}

// tellDrift records an event if the cluster has drifted in another way than before.
func (f *objectFollower) tellDrift(ctx context.Context, o *kube.ClusterObject, next kube.ClusterStatus) error {
	was, is := meta.FindStatusCondition(o.Status.Conditions, conditionDrifted), meta.FindStatusCondition(next.Conditions, conditionDrifted)
	if is == nil || is.Status != metav1.ConditionTrue || was != nil && was.Message == is.Message {
		return nil
	}
	return f.sources.api.Emit(ctx, o, objectVersion(o)+"/"+conditionDrifted+"/"+is.Message, true, conditionDrifted, is.Message)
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

// tell records an event if there is news: the cluster begins to change, has changed, or waits for a person.
func (f *objectFollower) tell(ctx context.Context, o *kube.ClusterObject, v verdict) error {
	was := meta.FindStatusCondition(o.Status.Conditions, conditionReady)
	if v.reason == reasonWaiting || was != nil && was.Reason == v.reason && was.ObservedGeneration == o.Generation && (!v.stuck || was.Message == v.message) {
		return nil
	}
	// The steps of an operation are no news, and two workers may see different ones.
	key := objectVersion(o) + "/" + v.reason
	if v.stuck {
		key += "/" + v.message
	}
	return f.sources.api.Emit(ctx, o, key, v.stuck, v.reason, v.message)
}

// readyLife is for how long an object stays ready without a confirmation. A single error must not stop what depends on it.
const readyLife = 2 * idlePause

// reportProblem says why an object cannot be followed now. If that lasts, it is not known to be ready; all else that its status says stays.
func (f *objectFollower) reportProblem(ctx context.Context, o *kube.ClusterObject, problem error) {
	next := o.Status
	next.Conditions = slices.Clone(o.Status.Conditions)
	set := func(kind string, status metav1.ConditionStatus) {
		meta.SetStatusCondition(&next.Conditions, metav1.Condition{
			Type: kind, Status: status, Reason: reasonRetrying, Message: problem.Error(), ObservedGeneration: o.Generation,
		})
	}
	set(conditionReconciling, metav1.ConditionTrue)
	if meta.IsStatusConditionTrue(next.Conditions, conditionReady) && f.now().Sub(next.LastCheckTime.Time) >= readyLife {
		set(conditionReady, metav1.ConditionUnknown)
	}
	if same(o.Status, next) {
		return
	}
	if err := f.sources.api.SetStatus(ctx, o, next); err != nil && !fault.Is(err, fault.Conflict) {
		f.log.WarnContext(ctx, "the status of a Cluster object cannot be written", "cluster", o.Name, "error", err)
	}
}
