package kube

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SetTaints takes taints off a node that exists and gives it others; those that it has
// otherwise stay. A kubelet sets taints only when it registers, and may not change them
// afterwards. Safe to repeat. Error: NotFound.
func (o *NodeObjects) SetTaints(ctx context.Context, name string, off, on []cluster.Taint) error {
	return o.changeNode(ctx, "set the taints of node "+name, name, func(n *corev1.Node) (*nodeChange, error) {
		taints := slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t corev1.Taint) bool { return slices.Contains(off, taintOf(t)) })
		for _, t := range on {
			// Kubernetes knows a taint by its key and effect; the value is what may change.
			same := func(has corev1.Taint) bool { return has.Key == t.Key && string(has.Effect) == t.Effect }
			if i := slices.IndexFunc(taints, same); i >= 0 {
				taints[i].Value = t.Value
				continue
			}
			taints = append(taints, corev1.Taint{Key: t.Key, Value: t.Value, Effect: corev1.TaintEffect(t.Effect)})
		}
		if slices.EqualFunc(taints, n.Spec.Taints, func(a, b corev1.Taint) bool { return taintOf(a) == taintOf(b) }) {
			return nil, nil
		}
		return &nodeChange{taints: &taints}, nil
	})
}

// toleratesAll reports whether a pod stays on a node with these taints, for as long as it likes.
func toleratesAll(p *corev1.Pod, taints []cluster.Taint) bool {
	return !slices.ContainsFunc(taints, func(t cluster.Taint) bool {
		return !slices.ContainsFunc(p.Spec.Tolerations, func(o corev1.Toleration) bool { return tolerates(o, t) })
	})
}

// tolerates follows the rules of Kubernetes, without operators that compare numbers.
func tolerates(o corev1.Toleration, t cluster.Taint) bool {
	sameValue := o.Operator == corev1.TolerationOpExists || (o.Operator == "" || o.Operator == corev1.TolerationOpEqual) && o.Value == t.Value
	return sameValue && (o.Key == "" || o.Key == t.Key) && (o.Effect == "" || string(o.Effect) == t.Effect) && o.TolerationSeconds == nil
}

func taintOf(t corev1.Taint) cluster.Taint {
	return cluster.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)}
}

// SetLabels sets labels of a node that exists; its others stay. Talos takes over those of its machine config. Safe to
// repeat. Error: NotFound.
func (o *NodeObjects) SetLabels(ctx context.Context, name string, labels []cluster.Tag) error {
	return o.changeNode(ctx, "set the labels of node "+name, name, func(n *corev1.Node) (*nodeChange, error) {
		change := &nodeChange{labels: map[string]any{}}
		for _, l := range labels {
			if have, ok := n.Labels[l.Key]; !ok || have != l.Value {
				change.labels[l.Key] = l.Value
			}
		}
		if len(change.labels) == 0 {
			return nil, nil
		}
		return change, nil
	})
}
