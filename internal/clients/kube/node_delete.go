package kube

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// matches reports whether a Node object with the name belongs to the machine. The provider ID counts more than
// the uid, since a machine registers again when its Node object was deleted.
func matches(id live.NodeID, n *corev1.Node) bool {
	if n.Spec.ProviderID != "" && len(id.Machines) > 0 {
		return slices.Contains(id.Machines, n.Spec.ProviderID)
	}
	return id.UID == "" || id.UID == string(n.UID)
}

// getNode reads the Node object that is meant. Error: NotFound when there is none, or
// when it is that of another machine.
func (o *NodeObjects) getNode(ctx context.Context, op string, id live.NodeID) (*corev1.Node, error) {
	n, err := o.core.Nodes().Get(ctx, id.Name, metav1.GetOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	if !matches(id, n) {
		return nil, fault.New(fault.NotFound, op, "the node with this name belongs to another machine, %s", n.Spec.ProviderID)
	}
	return n, nil
}

// DeleteNode removes the Node object of a machine, by the uid that it has: one that takes
// its place in between stays. Absent is success, and so is one of another machine. The
// machine has to be gone first: a running kubelet would register again. Error: Conflict
// when the object was replaced in between, to be repeated.
func (o *NodeObjects) DeleteNode(ctx context.Context, id live.NodeID) error {
	op := "delete node " + id.Name
	n, err := o.getNode(ctx, op, id)
	if err == nil {
		err = APIError(op, o.core.Nodes().Delete(ctx, id.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &n.UID}}))
	}
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
