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
)

// AnnotationDrain says of which controllers a drain has evicted a pod that a cordon does not keep away, as JSON.
// It is on the node so that it outlives the worker.
const AnnotationDrain = "ichor.dev/drain"

// drainNote is what AnnotationDrain carries.
type drainNote struct {
	Drain string `json:"drain"`
	// Controllers has the pods that each controller had on the node when the first of them was evicted.
	Controllers map[types.UID][]types.UID `json:"controllers"`
}

// noteOf returns what a drain has noted on a node, which may be nothing.
func noteOf(drain string, n *corev1.Node) drainNote {
	var note drainNote
	if json.Unmarshal([]byte(n.Annotations[AnnotationDrain]), &note) != nil || note.Drain != drain || note.Controllers == nil {
		return drainNote{Drain: drain, Controllers: map[types.UID][]types.UID{}}
	}
	return note
}

// hasReturned reports whether a pod came in spite of the cordon after a pod of its controller was evicted. Evicting it would only
// bring its successor.
func (d drainNote) hasReturned(p *corev1.Pod) bool {
	owner := metav1.GetControllerOf(p)
	if owner == nil {
		return false
	}
	had, evicted := d.Controllers[owner.UID]
	return evicted && !slices.Contains(had, p.UID) && passesCordon(p)
}

// add notes the controllers of the evicted pods that may come back, and reports whether one is new. all are the pods of the node
// before the evictions.
func (d drainNote) add(evicted, all []corev1.Pod) (changed bool) {
	for i := range evicted {
		owner := metav1.GetControllerOf(&evicted[i])
		if owner == nil || d.Controllers[owner.UID] != nil || !passesCordon(&evicted[i]) {
			continue
		}
		changed = true
		for j := range all {
			if other := metav1.GetControllerOf(&all[j]); other != nil && other.UID == owner.UID {
				d.Controllers[owner.UID] = append(d.Controllers[owner.UID], all[j].UID)
			}
		}
	}
	return changed
}

// noteEvicted adds to the note of a drain. It follows the evictions, so a worker that is killed in between costs a successor its
// place, and no pod its eviction.
func (dr *Drainer) noteEvicted(ctx context.Context, drain string, n *corev1.Node, evicted, all []corev1.Pod) error {
	if !noteOf(drain, n).add(evicted, all) {
		return nil
	}
	op := "note the evicted pods of node " + n.Name
	return dr.nodes.changeNode(ctx, op, n.Name, func(n *corev1.Node) (*nodeChange, error) {
		note := noteOf(drain, n)
		if !note.add(evicted, all) {
			return nil, nil // by another attempt
		}
		text, err := json.Marshal(note)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, op, err)
		}
		return &nodeChange{annotations: map[string]any{AnnotationDrain: string(text)}}, nil
	})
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
