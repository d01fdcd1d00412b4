package rotation

import (
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// EvictOldPods evicts pods of a DaemonSet that are from before its restart for a time, so that up to a quarter is being replaced: its controller
// often takes one node at a time. Disruption budgets hold. It returns how many old pods are left to evict, which is none where the controller is as
// fast, or where the pods are replaced by hand.
func (r Client) EvictOldPods(ctx context.Context, w live.WorkloadRef, at time.Time) (int, error) {
	op := "replace the pods of " + w.String()
	d, err := r.all.AppsV1().DaemonSets(w.Namespace).Get(ctx, w.Name, metav1.GetOptions{})
	if err := kube.APIError(op, err); fault.Is(err, fault.NotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	nodes, stamp := int(d.Status.DesiredNumberScheduled), stampOf(at)
	// After another restart, or one that a GitOps controller has taken back, the successors would count as old, too.
	if nodes/4 <= 1 || d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType || d.Spec.Template.Annotations[restartedAt] != stamp {
		return 0, nil
	}
	pods, err := r.all.CoreV1().Pods(w.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(d.Spec.Selector)})
	if err != nil {
		return 0, kube.APIError(op, err)
	}
	var old []*corev1.Pod
	room := nodes/4 - nodes
	for i := range pods.Items {
		if p := &pods.Items[i]; metav1.IsControlledBy(p, d) && podServes(p) {
			room++
			if p.Annotations[restartedAt] != stamp {
				old = append(old, p)
			}
		}
	}
	if d.Status.ObservedGeneration < d.Generation {
		return len(old), nil
	}
	for _, p := range old[:min(max(room, 0), len(old))] { // the list is sorted, so that two callers take the same
		if _, err := kube.Evict(ctx, r.all, p, cluster.DrainOptions{GraceSeconds: -1}); err != nil {
			return len(old), err
		}
	}
	return len(old), nil
}

// podServes reports whether a pod is ready and stays.
func podServes(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}
