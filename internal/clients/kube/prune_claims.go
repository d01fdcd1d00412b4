package kube

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// claimOwners returns the uids of all objects that own a PersistentVolumeClaim, themselves or through others, with the
// name of one such claim. The API server would delete the claim with its last owner.
func (m *Manifests) claimOwners(ctx context.Context) (map[types.UID]string, error) {
	claims, err := m.core.PersistentVolumeClaims(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError("find PersistentVolumeClaims that objects own", err)
	}
	out := map[types.UID]string{}
	for i := range claims.Items {
		c := &claims.Items[i]
		if err := m.addOwners(ctx, out, c.Namespace, c.OwnerReferences, c.Namespace+"/"+c.Name); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// addOwners adds the owners of an object in a namespace, and theirs. Pods do not count: their claims are ephemeral.
func (m *Manifests) addOwners(ctx context.Context, out map[types.UID]string, namespace string, refs []metav1.OwnerReference, claim string) error {
	for _, ref := range refs {
		if _, known := out[ref.UID]; known || ref.APIVersion == "v1" && ref.Kind == "Pod" {
			continue
		}
		out[ref.UID] = claim
		owner := &unstructured.Unstructured{}
		owner.SetAPIVersion(ref.APIVersion)
		owner.SetKind(ref.Kind)
		owner.SetNamespace(namespace)
		owner.SetName(ref.Name)
		key, resource, err := m.locate(ctx, owner)
		if err != nil {
			return err
		}
		if resource == nil {
			continue // its kind was deleted, and it with that
		}
		live, err := resource.Get(ctx, ref.Name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			continue
		case err != nil:
			return APIError("find the owner of "+key.String(), err)
		case live.GetUID() != ref.UID:
			continue
		}
		if err := m.addOwners(ctx, out, live.GetNamespace(), live.GetOwnerReferences(), claim); err != nil {
			return err
		}
	}
	return nil
}
