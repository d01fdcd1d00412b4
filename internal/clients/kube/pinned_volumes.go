package kube

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// volumesPerPage limits one answer of the API server.
const volumesPerPage = 500

// PinnedVolumes returns for each of some nodes the claims of the PersistentVolumes that name it in their node affinity, as
// NAMESPACE/NAME and sorted. Their data may be on its disk. The key of the affinity does not matter, since each driver has its own;
// volumes of a cloud name a zone. Generic ephemeral volumes do not count, since they end with their pod. The replicas of Longhorn and
// Rook are among them, with the names that live.LossConsent describes.
func (o *NodeObjects) PinnedVolumes(ctx context.Context, nodes []string) (map[string][]string, error) {
	out := map[string][]string{}
	for opts := (metav1.ListOptions{Limit: volumesPerPage}); ; {
		list, err := o.core.PersistentVolumes().List(ctx, opts)
		if err != nil {
			return nil, APIError("list PersistentVolumes", err)
		}
		for i := range list.Items {
			v := &list.Items[i]
			for _, node := range nodes {
				if !holdsData(v) || !namesNode(v.Spec.NodeAffinity, node) {
					continue
				}
				ephemeral, err := o.isEphemeral(ctx, v)
				if err != nil {
					return nil, err
				}
				if !ephemeral {
					out[node] = append(out[node], v.Spec.ClaimRef.Namespace+"/"+v.Spec.ClaimRef.Name)
				}
			}
		}
		if opts.Continue = list.Continue; opts.Continue == "" {
			break
		}
	}
	if err := cmp.Or(o.addLonghorn(ctx, nodes, out), o.addRook(ctx, nodes, out)); err != nil {
		return nil, err
	}
	for node, claims := range out {
		slices.Sort(claims)
		out[node] = slices.Compact(claims)
	}
	return out, nil
}

// holdsData reports whether a volume has a claim, or is retained after the deletion of its claim.
func holdsData(v *corev1.PersistentVolume) bool {
	released := v.Status.Phase == corev1.VolumeReleased || v.Status.Phase == corev1.VolumeFailed
	return v.Spec.ClaimRef != nil && (!released || v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain)
}

// isEphemeral reports whether the claim of a volume is deleted with a pod, and the volume with the claim.
func (o *NodeObjects) isEphemeral(ctx context.Context, v *corev1.PersistentVolume) (bool, error) {
	ref := v.Spec.ClaimRef
	claim, err := o.core.PersistentVolumeClaims(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return false, nil
	case err != nil:
		return false, APIError("read "+describe("claim", ref.Namespace, ref.Name), err)
	}
	owner := metav1.GetControllerOf(claim)
	return owner != nil && owner.Kind == "Pod" && claim.UID == ref.UID && v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete, nil
}

func namesNode(affinity *corev1.VolumeNodeAffinity, node string) bool {
	if affinity == nil || affinity.Required == nil {
		return false
	}
	for _, term := range affinity.Required.NodeSelectorTerms {
		for _, r := range slices.Concat(term.MatchExpressions, term.MatchFields) {
			if r.Operator == corev1.NodeSelectorOpIn && slices.Contains(r.Values, node) {
				return true
			}
		}
	}
	return false
}
