package kube

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Annotations of nodes at work.
const (
	// AnnotationHeld says who holds a node and what was set before, as JSON.
	AnnotationHeld = "ichor.dev/held-by"
	// AnnotationNoScaleDown keeps the Cluster Autoscaler from removing a node
	// (its FAQ, "How can I prevent Cluster Autoscaler from scaling down a
	// particular node?").
	AnnotationNoScaleDown = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
)

// noScaleDown is the only value that the autoscaler heeds.
const noScaleDown = "true"

// hold is what AnnotationHeld carries.
type hold struct {
	Holder string `json:"holder"`
	// Cordoned says that the holder cordoned the node, which was schedulable.
	Cordoned bool `json:"cordoned,omitempty"`
	// ScaleDown is what AnnotationNoScaleDown was before; nil when it was absent.
	ScaleDown *string `json:"scaleDownBefore,omitempty"`
}

// holdAttempts is how often a change of a Node object is tried when another client changes it meanwhile.
// Kubelets and controllers write to it every few seconds.
const holdAttempts = 8

// HoldNode marks a node as being worked on: the autoscaler leaves it alone and,
// with cordon, no new pod gets there. What was set before is remembered for
// ReleaseNode. A hold without cordon can be made one with it, not the other way.
// A holder that yields is replaced, and what it remembered stays.
// Safe to repeat. Errors: NotFound; Conflict naming the other holder; Invalid
// when the annotation is not readable.
func (o *NodeObjects) HoldNode(ctx context.Context, name, holder string, cordon bool) error {
	op := "hold node " + name
	if holder == "" {
		return fault.New(fault.Invalid, op, "a holder needs a name")
	}
	return o.changeNode(ctx, op, name, func(n *corev1.Node) (*nodeChange, error) {
		held, err := heldBy(op, n)
		switch {
		case err != nil:
			return nil, err
		case held == nil:
			held = &hold{Holder: holder}
			if before, set := n.Annotations[AnnotationNoScaleDown]; set {
				held.ScaleDown = &before
			}
		case cluster.HolderYields(held.Holder):
			held.Holder = holder
		case held.Holder != holder:
			return nil, fault.New(fault.Conflict, op, "it is held by %s", held.Holder)
		}
		var unschedulable *bool
		if cordon && !n.Spec.Unschedulable {
			held.Cordoned = true
			unschedulable = &cordon
		}
		text, err := json.Marshal(held)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, op, err)
		}
		if unschedulable == nil && n.Annotations[AnnotationHeld] == string(text) && n.Annotations[AnnotationNoScaleDown] == noScaleDown {
			return nil, nil
		}
		return &nodeChange{
			annotations:   map[string]any{AnnotationHeld: string(text), AnnotationNoScaleDown: noScaleDown},
			unschedulable: unschedulable,
		}, nil
	})
}

// ReleaseNode reverts the changes of HoldNode by the same holder, and those of a drain. A node that was cordoned before, or that is
// being deleted, stays cordoned, and settings that others changed meanwhile stay as they are. It succeeds when
// the node does not exist or is not held by this holder. Error: Invalid when the annotation cannot be read.
func (o *NodeObjects) ReleaseNode(ctx context.Context, name, holder string) error {
	op := "return node " + name + " to service"
	err := o.changeNode(ctx, op, name, func(n *corev1.Node) (*nodeChange, error) {
		held, err := heldBy(op, n)
		if err != nil || held == nil || held.Holder != holder {
			return nil, err
		}
		change := &nodeChange{annotations: map[string]any{AnnotationHeld: nil}}
		if !isBeingDeleted(n) {
			change.afterDrain(n)
		}
		if n.Annotations[AnnotationNoScaleDown] == noScaleDown {
			change.annotations[AnnotationNoScaleDown] = held.ScaleDown
		}
		if held.Cordoned && n.Spec.Unschedulable && !isBeingDeleted(n) {
			schedulable := false
			change.unschedulable = &schedulable
		}
		return change, nil
	})
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// isBeingDeleted reports whether a node is to stay cordoned for good.
func isBeingDeleted(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, isDeleting)
}

func heldBy(op string, n *corev1.Node) (*hold, error) {
	text, set := n.Annotations[AnnotationHeld]
	if !set {
		return nil, nil
	}
	var out hold
	if err := json.Unmarshal([]byte(text), &out); err != nil || out.Holder == "" {
		return nil, fault.New(fault.Invalid, op, "its annotation %s cannot be read, so the settings before the upgrade are not known; "+
			"uncordon the node if it should run pods, and remove the annotation, and the label %s if its value begins with %s",
			AnnotationHeld, corev1.LabelNodeExcludeBalancers, excludedPrefix)
	}
	return &out, nil
}

// nodeChange is what to set on a node; a nil value removes an annotation or a label.
type nodeChange struct {
	annotations   map[string]any
	labels        map[string]any
	unschedulable *bool
	taints        *[]corev1.Taint // all of them
}

// changeNode applies the change that decide returns for a node; nil is no change. When the node has changed
// meanwhile, it calls decide again.
func (o *NodeObjects) changeNode(ctx context.Context, op, name string, decide func(*corev1.Node) (*nodeChange, error)) error {
	for range holdAttempts {
		n, err := o.core.Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return APIError(op, err)
		}
		change, err := decide(n)
		if err != nil || change == nil {
			return err
		}
		spec := map[string]any{}
		if change.unschedulable != nil {
			spec["unschedulable"] = *change.unschedulable
		}
		if change.taints != nil {
			spec["taints"] = *change.taints
		}
		metadata := map[string]any{"resourceVersion": n.ResourceVersion}
		if change.annotations != nil {
			metadata["annotations"] = change.annotations
		}
		if change.labels != nil {
			metadata["labels"] = change.labels
		}
		patch := map[string]any{"metadata": metadata, "spec": spec}
		body, err := json.Marshal(patch)
		if err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
		_, err = o.core.Nodes().Patch(ctx, name, types.MergePatchType, body, metav1.PatchOptions{FieldManager: FieldManager})
		if !apierrors.IsConflict(err) {
			return APIError(op, err)
		}
	}
	return fault.New(fault.Unavailable, op, "the update of the node conflicted with another change %d times", holdAttempts)
}
