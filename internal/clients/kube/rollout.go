package kube

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Health checks workloads: rollouts, the objects of addons, and the system pods of a node. It changes nothing.
type Health struct {
	all       kubernetes.Interface
	nodes     *NodeObjects
	manifests *Manifests
}

// RolledOut returns nil when a Deployment, DaemonSet or StatefulSet is rolled out: all its pods have its last version and
// are available. Pods of a DaemonSet on nodes that are not Ready are ignored, since they cannot be replaced.
// For other kinds, and workloads that do not exist, it returns nil. Error: NotYet saying what is missing.
func (h *Health) RolledOut(ctx context.Context, w live.WorkloadRef) error {
	op := "wait for " + w.String()
	var missing string
	var err error
	switch w.Kind {
	case "Deployment":
		var d *appsv1.Deployment
		if d, err = h.all.AppsV1().Deployments(w.Namespace).Get(ctx, w.Name, metav1.GetOptions{}); err == nil {
			missing = deploymentLacks(d)
		}
	case "DaemonSet":
		var d *appsv1.DaemonSet
		if d, err = h.all.AppsV1().DaemonSets(w.Namespace).Get(ctx, w.Name, metav1.GetOptions{}); err == nil {
			var away int32
			if away, err = h.nodes.notReady(ctx); err == nil {
				missing = daemonSetLacks(d, away)
			}
		}
	case "StatefulSet":
		var s *appsv1.StatefulSet
		if s, err = h.all.AppsV1().StatefulSets(w.Namespace).Get(ctx, w.Name, metav1.GetOptions{}); err == nil {
			missing = statefulSetLacks(s)
		}
	}
	err = APIError(op, err)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil
	case err == nil && missing != "":
		return fault.New(fault.NotYet, op, "%s", missing)
	}
	return err
}

const notSeen = "its controller has not observed its latest change yet"

func deploymentLacks(d *appsv1.Deployment) string {
	want, s := ptr.Deref(d.Spec.Replicas, 1), d.Status
	switch {
	case s.ObservedGeneration < d.Generation:
		return notSeen
	case d.Spec.Paused:
		return "" // an operator has paused it
	case s.UpdatedReplicas < want:
		return fmt.Sprintf("%d of %d pods are up to date%s", s.UpdatedReplicas, want, stalledReason(d.Status.Conditions))
	case s.Replicas > s.UpdatedReplicas:
		return fmt.Sprintf("%d old pods are still there", s.Replicas-s.UpdatedReplicas)
	case s.AvailableReplicas < want:
		return fmt.Sprintf("%d of %d pods are available%s", s.AvailableReplicas, want, stalledReason(d.Status.Conditions))
	}
	return ""
}

// stalledReason is what the controller says of a Deployment that makes no progress.
func stalledReason(conditions []appsv1.DeploymentCondition) string {
	for _, c := range conditions {
		if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue ||
			c.Type == appsv1.DeploymentProgressing && c.Status == corev1.ConditionFalse {
			return ": " + c.Reason
		}
	}
	return ""
}

// daemonSetLacks takes how many nodes are not Ready.
func daemonSetLacks(d *appsv1.DaemonSet, away int32) string {
	s := d.Status
	want := max(s.DesiredNumberScheduled-away, 0)
	switch {
	case s.ObservedGeneration < d.Generation:
		return notSeen
	case d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType:
		return "" // its pods are replaced when an operator deletes them
	case s.UpdatedNumberScheduled < want:
		return fmt.Sprintf("%d of %d pods are up to date", s.UpdatedNumberScheduled, s.DesiredNumberScheduled)
	case s.NumberAvailable < want:
		return fmt.Sprintf("%d of %d pods are available", s.NumberAvailable, s.DesiredNumberScheduled)
	}
	return ""
}

func statefulSetLacks(set *appsv1.StatefulSet) string {
	want, s := ptr.Deref(set.Spec.Replicas, 1), set.Status
	updated := want
	if r := set.Spec.UpdateStrategy.RollingUpdate; r != nil && r.Partition != nil {
		updated = max(want-*r.Partition, 0) // the others keep the version before
	}
	switch {
	case s.ObservedGeneration < set.Generation:
		return notSeen
	case set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType:
		return "" // its pods are replaced when an operator deletes them
	case s.UpdateRevision != s.CurrentRevision && s.UpdatedReplicas < updated:
		return fmt.Sprintf("%d of %d pods are up to date", s.UpdatedReplicas, updated)
	case s.AvailableReplicas < want:
		return fmt.Sprintf("%d of %d pods are available", s.AvailableReplicas, want)
	}
	return ""
}
