package kube

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// longhornReplica has the fields of a Replica that tell where it is, and whether it has the volume's latest data.
//
// Source: k8s/pkg/apis/longhorn/v1beta2/replica.go of longhorn-manager.
type longhornReplica struct {
	Spec struct {
		Node      string `json:"nodeID"`
		Volume    string `json:"volumeName"`
		HealthyAt string `json:"healthyAt"`
		FailedAt  string `json:"failedAt"`
	} `json:"spec"`
}

func (r longhornReplica) isHealthy() bool { return r.Spec.HealthyAt != "" && r.Spec.FailedAt == "" }

// addLonghorn adds the volumes of which some nodes have a replica. One that has failed, or is being rebuilt, counts only while the volume
// has no healthy one: Longhorn then salvages it.
func (o *NodeObjects) addLonghorn(ctx context.Context, nodes []string, out map[string][]string) error {
	var here []longhornReplica
	healthy := map[string]bool{}
	err := eachObject(ctx, o.dynamic, schema.GroupVersionResource{Group: "longhorn.io", Version: "v1beta2", Resource: "replicas"}, func(r *longhornReplica) {
		healthy[r.Spec.Volume] = healthy[r.Spec.Volume] || r.isHealthy()
		if slices.Contains(nodes, r.Spec.Node) {
			here = append(here, *r)
		}
	})
	for _, r := range here {
		if r.isHealthy() || !healthy[r.Spec.Volume] {
			out[r.Spec.Node] = append(out[r.Spec.Node], "longhorn:"+r.Spec.Volume)
		}
	}
	return unlessHidden("list the replicas of Longhorn", err)
}

// addRook adds the OSDs and monitors of Rook that are tied to some nodes. Their Deployments stay while a node is down or drained. An OSD
// on a claim is judged by its PersistentVolume.
//
// Source: the packages osd and mon in pkg/operator/ceph/cluster of Rook.
func (o *NodeObjects) addRook(ctx context.Context, nodes []string, out map[string][]string) error {
	list, err := o.apps.Deployments("").List(ctx, metav1.ListOptions{LabelSelector: "app in (rook-ceph-osd, rook-ceph-mon), !ceph.rook.io/pvc"})
	if err != nil {
		return unlessHidden("list the Deployments of Rook", err)
	}
	for i := range list.Items {
		d := &list.Items[i]
		if node := d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]; slices.Contains(nodes, node) {
			out[node] = append(out[node], "rook:"+d.Name)
		}
	}
	return nil
}

// unlessHidden ignores a kind that the cluster lacks, or that the kubeconfig of a stand-alone group may not list.
func unlessHidden(op string, err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil
	}
	return APIError(op, err)
}
