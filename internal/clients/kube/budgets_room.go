package kube

import (
	"context"
	"fmt"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/model/plan"
)

// withoutRoom finds a budget with more pods on a node than it lets go, while no other node takes them: the successors of the first ones stay
// pending, so the others are never evicted. Only taints, cordons and node selectors count, so a node that is too small hides it.
func withoutRoom(ctx context.Context, b *policyv1.PodDisruptionBudget, pods []corev1.Pod, nodes []corev1.Node, w *workloads) ([]plan.StuckBudget, error) {
	byNode := map[string][]*corev1.Pod{}
	for _, p := range PodsOfBudget(b, pods) {
		if !slices.ContainsFunc(nodes, func(o corev1.Node) bool { return o.Name != p.Spec.NodeName && takes(&o, p) }) {
			byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], p)
		}
	}
	for _, node := range nodes {
		stranded := byNode[node.Name]
		if b.Status.DisruptionsAllowed == 0 || len(stranded) <= int(b.Status.ExpectedPods-b.Status.DesiredHealthy) {
			continue
		}
		held, err := w.heldNodes(ctx, stranded, b)
		if err != nil || len(held) == 0 {
			return nil, err
		}
		return []plan.StuckBudget{{Nodes: held, NeedsNode: true, Refusal: refuseBudget(b, fmt.Sprintf(
			"has %d pods on %s that no other node takes, and does not let all of them go (%s); add a node, or relax it",
			len(stranded), node.Name, budgetRule(b)))}}, nil
	}
	return nil, nil
}

// takes reports whether the scheduler may place a pod on a node. Kubernetes' own taints pass, such as that of a node that is not ready, and so
// does the cordon of a node that Ichor is changing.
func takes(n *corev1.Node, p *corev1.Pod) bool {
	repels := func(t corev1.Taint) bool {
		passes := []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable, corev1.TaintNodeUnschedulable}
		return t.Effect != corev1.TaintEffectPreferNoSchedule && !slices.Contains(passes, t.Key) &&
			!slices.ContainsFunc(p.Spec.Tolerations, func(o corev1.Toleration) bool { return o.ToleratesTaint(logr.Discard(), &t, true) })
	}
	cordoned := n.Spec.Unschedulable && n.Annotations[AnnotationHeld] == ""
	return !cordoned && !slices.ContainsFunc(n.Spec.Taints, repels) && labels.SelectorFromSet(p.Spec.NodeSelector).Matches(labels.Set(n.Labels))
}
