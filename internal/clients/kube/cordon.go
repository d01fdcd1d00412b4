package kube

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// TaintDeleting is on a node that Ichor deletes. Unlike the mark of cordoning, no
// autoscaler removes it when it starts.
const TaintDeleting = "ichor.dev/deleting"

// Values of TaintDeleting for a removal, which another spec can take back. Without a value the deletion is final.
const (
	removal = "removal"
	// removalOfCordoned says that someone else had cordoned the node.
	removalOfCordoned = "removal-of-cordoned"
)

// CordonNode makes a node unschedulable and taints it, so that no new pod gets
// there, and returns the uid of its object. UncordonNode does not undo that. Safe to repeat. Errors: NotFound; Conflict
// when the node changed in between, to be repeated.
func (o *NodeObjects) CordonNode(ctx context.Context, id live.NodeID) (uid string, err error) {
	return o.cordon(ctx, id, func(*corev1.Node) string { return "" })
}

// CordonForRemoval is CordonNode for a deletion that UncordonNode can take back, unless it was final already.
func (o *NodeObjects) CordonForRemoval(ctx context.Context, id live.NodeID) (uid string, err error) {
	return o.cordon(ctx, id, func(n *corev1.Node) string {
		held, _ := heldBy("", n) // a hold that cannot be read counts as none
		switch i := slices.IndexFunc(n.Spec.Taints, isDeleting); {
		case i >= 0:
			return n.Spec.Taints[i].Value
		case n.Spec.Unschedulable && (held == nil || !held.Cordoned):
			return removalOfCordoned
		}
		return removal
	})
}

func (o *NodeObjects) cordon(ctx context.Context, id live.NodeID, value func(*corev1.Node) string) (uid string, err error) {
	op := "cordon node " + id.Name
	n, err := o.getNode(ctx, op, id)
	if err != nil {
		return "", err
	}
	taint := corev1.Taint{Key: TaintDeleting, Value: value(n), Effect: corev1.TaintEffectNoSchedule}
	if n.Spec.Unschedulable && slices.Contains(n.Spec.Taints, taint) {
		return string(n.UID), nil
	}
	// The list is replaced as a whole, so the patch fails if the node has changed since it was read.
	spec := map[string]any{"unschedulable": true, "taints": append(slices.DeleteFunc(slices.Clone(n.Spec.Taints), isDeleting), taint)}
	body, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": n.ResourceVersion}, "spec": spec})
	if err != nil {
		return "", fault.Wrap(fault.Internal, op, err)
	}
	_, err = o.core.Nodes().Patch(ctx, id.Name, types.MergePatchType, body, metav1.PatchOptions{FieldManager: FieldManager})
	return string(n.UID), APIError(op, err)
}

// UncordonNode undoes CordonForRemoval and the marks of a drain, and nothing else:
// a node that was cordoned before stays so. Safe to repeat. Error: NotFound.
func (o *NodeObjects) UncordonNode(ctx context.Context, name string) error {
	return o.changeNode(ctx, "uncordon node "+name, name, func(n *corev1.Node) (*nodeChange, error) {
		if removalOf(n) == "" {
			return nil, nil
		}
		change := &nodeChange{taints: new(slices.DeleteFunc(slices.Clone(n.Spec.Taints), isDeleting))}
		if removalOf(n) == removal {
			change.unschedulable = new(false)
		}
		return change.afterDrain(n), nil
	})
}

// KeepNode lets a node run pods again whose deletion Ichor or the Cluster Autoscaler has begun.
// A node that only a person has cordoned stays so. Safe to repeat. Error: NotFound.
func (o *NodeObjects) KeepNode(ctx context.Context, name string) error {
	return o.changeNode(ctx, "keep node "+name, name, func(n *corev1.Node) (*nodeChange, error) {
		taints := slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t corev1.Taint) bool { return isDeleting(t) || t.Key == cluster.AutoscalerTaint })
		if len(taints) == len(n.Spec.Taints) {
			return nil, nil
		}
		return (&nodeChange{taints: &taints, unschedulable: new(false)}).afterDrain(n), nil
	})
}

func isDeleting(t corev1.Taint) bool {
	return t.Key == TaintDeleting && t.Effect == corev1.TaintEffectNoSchedule
}

// removalOf returns the value of TaintDeleting; empty if the node is not cordoned for a removal.
func removalOf(n *corev1.Node) string {
	if i := slices.IndexFunc(n.Spec.Taints, isDeleting); i >= 0 {
		return n.Spec.Taints[i].Value
	}
	return ""
}
