package kube

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SetLabels sets labels of a node that exists; its others stay. Talos takes over those of its machine config. Safe to
// repeat. Error: NotFound.
func (o *NodeObjects) SetLabels(ctx context.Context, name string, labels []cluster.Tag) error {
	return o.changeNode(ctx, "set the labels of node "+name, name, func(n *corev1.Node) (*nodeChange, error) {
		change := &nodeChange{labels: map[string]string{}}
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
