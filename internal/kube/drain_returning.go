package kube

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// AnnotationDrain says which pods a drain has found on a node that a cordon does not keep away, as JSON.
// It is on the node so that it outlives the worker.
const AnnotationDrain = "ichor.dev/drain"

// foundPods is what AnnotationDrain carries.
type foundPods struct {
	Drain string      `json:"drain"`
	Pods  []types.UID `json:"pods"`
}

// foundBy returns the pods that a drain has noted on a node; nil if it has noted none.
func foundBy(drain string, n *corev1.Node) []types.UID {
	var found foundPods
	if json.Unmarshal([]byte(n.Annotations[AnnotationDrain]), &found) != nil || found.Drain != drain {
		return nil
	}
	return found.Pods
}

// withoutReturned leaves out the pods that came to the node in spite of its cordon after the drain had found the first such pods.
// Evicting them would only bring their successors. Other pods that come late are kept: the scheduler had chosen the node before
// the cordon.
func (c *Client) withoutReturned(ctx context.Context, drain string, n *corev1.Node, pods []corev1.Pod) ([]corev1.Pod, error) {
	var passing []types.UID
	for i := range pods {
		if !staysOnNode(&pods[i]) && passesCordon(&pods[i]) {
			passing = append(passing, pods[i].UID)
		}
	}
	found := foundBy(drain, n)
	if len(found) == 0 && len(passing) > 0 {
		op := "note the pods of node " + n.Name
		err := c.changeNode(ctx, op, n.Name, func(n *corev1.Node) (*nodeChange, error) {
			if found = foundBy(drain, n); len(found) > 0 {
				return nil, nil // by another attempt
			}
			found = passing
			text, err := json.Marshal(foundPods{Drain: drain, Pods: found})
			if err != nil {
				return nil, fault.Wrap(fault.Internal, op, err)
			}
			return &nodeChange{annotations: map[string]any{AnnotationDrain: string(text)}}, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(pods), func(p corev1.Pod) bool {
		return slices.Contains(passing, p.UID) && !slices.Contains(found, p.UID)
	}), nil
}

// passesCordon reports whether a pod like this one gets to a cordoned node: it tolerates the cordon, or no scheduler has placed it.
func passesCordon(p *corev1.Pod) bool {
	cordon := cluster.Taint{Key: corev1.TaintNodeUnschedulable, Effect: string(corev1.TaintEffectNoSchedule)}
	return toleratesAll(p, []cluster.Taint{cordon}) || slices.ContainsFunc(p.ManagedFields, setsNodeName)
}

// setsNodeName reports whether a client has written spec.nodeName. The binding of a scheduler leaves no such entry.
func setsNodeName(e metav1.ManagedFieldsEntry) bool {
	var set struct {
		Spec struct {
			NodeName *struct{} `json:"f:nodeName"`
		} `json:"f:spec"`
	}
	return e.FieldsV1 != nil && json.Unmarshal(e.FieldsV1.GetRawBytes(), &set) == nil && set.Spec.NodeName != nil
}
