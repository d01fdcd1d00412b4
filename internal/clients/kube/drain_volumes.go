package kube

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// leftVolumes returns the volumes that are attached to a node or mounted on it, and that none of its running pods uses, sorted.
// Without the right to list VolumeAttachments it goes by the status of the node alone.
func (dr *Drainer) leftVolumes(ctx context.Context, n *corev1.Node, pods []corev1.Pod) ([]string, error) {
	// The API cannot select them by node, so they are read from its cache.
	list, err := dr.all.StorageV1().VolumeAttachments().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, APIError("list volume attachments", err)
	}
	var left []string
	if err == nil {
		for _, a := range list.Items {
			if name := a.Spec.Source.PersistentVolumeName; a.Spec.NodeName == n.Name && name != nil {
				left = append(left, *name)
			}
		}
	}
	for _, v := range n.Status.VolumesAttached {
		left = append(left, string(v.Name))
	}
	for _, v := range n.Status.VolumesInUse {
		left = append(left, string(v))
	}
	for i := 0; i < len(pods) && len(left) > 0; i++ {
		used, err := dr.volumesOf(ctx, &pods[i])
		if err != nil {
			return nil, err
		}
		left = slices.DeleteFunc(left, func(name string) bool { return slices.Contains(used, name) })
	}
	slices.Sort(left)
	return slices.Compact(left), nil
}

// volumesOf returns the persistent volumes that a pod goes on using, as far as they may be read, each by the name of its object
// and by the one that it has in the status of a node.
func (dr *Drainer) volumesOf(ctx context.Context, p *corev1.Pod) ([]string, error) {
	if hasFinished(p) || p.DeletionTimestamp != nil {
		return nil, nil
	}
	var out []string
	for _, v := range p.Spec.Volumes {
		var name string
		switch {
		case v.PersistentVolumeClaim != nil:
			name = v.PersistentVolumeClaim.ClaimName
		case v.Ephemeral != nil:
			name = p.Name + "-" + v.Name
		default:
			continue
		}
		names, err := dr.volumeOfClaim(ctx, p.Namespace, name)
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
			return nil, APIError("read the volume of "+describe("claim", p.Namespace, name), err)
		}
		out = append(out, names...)
	}
	return out, nil
}

// volumeOfClaim returns the names of a claim's volume; with an error, those that are known.
func (dr *Drainer) volumeOfClaim(ctx context.Context, namespace, name string) ([]string, error) {
	claim, err := dr.all.CoreV1().PersistentVolumeClaims(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil || claim.Spec.VolumeName == "" {
		return nil, err
	}
	names := []string{claim.Spec.VolumeName}
	volume, err := dr.all.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if err != nil || volume.Spec.CSI == nil {
		return names, err
	}
	// Kubernetes joins the plugin, the driver and the handle like this (pkg/volume/csi).
	return append(names, "kubernetes.io/csi/"+volume.Spec.CSI.Driver+"^"+volume.Spec.CSI.VolumeHandle), nil
}
