package kube

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// DefaultNamespace gives an object a namespace, unless it has one or its kind has none. Its version need not be served: an object has the same
// key in all versions.
func (m *Manifests) DefaultNamespace(obj *unstructured.Unstructured, namespace string) {
	obj.SetNamespace(cmp.Or(obj.GetNamespace(), namespace))
	mapping, err := m.mapping(obj)
	if err != nil {
		mapping, err = m.mapper.RESTMapping(obj.GroupVersionKind().GroupKind())
	}
	if err == nil && mapping.Scope.Name() != meta.RESTScopeNameNamespace {
		obj.SetNamespace("")
	}
}

// Find returns an object as the cluster has it; nil if it is proven to be absent.
func (m *Manifests) Find(ctx context.Context, obj *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if obj.GetName() == "" {
		return nil, nil
	}
	key, resource, err := m.locate(ctx, obj)
	if err != nil || resource == nil {
		return nil, err
	}
	live, err := resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return live, APIError("read "+key.String(), err)
}

// Delete deletes an object that Find has returned, and not another one of its name. The API server deletes what it owns. Safe to repeat.
func (m *Manifests) Delete(ctx context.Context, live *unstructured.Unstructured) error {
	resource, err := m.resource(live)
	if err == nil {
		err = resource.Delete(ctx, live.GetName(), metav1.DeleteOptions{
			Preconditions: metav1.NewUIDPreconditions(string(live.GetUID())), PropagationPolicy: new(metav1.DeletePropagationBackground),
		})
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return APIError("delete "+KeyOf(live).String(), err)
}

// AppliedBy reports whether a field manager has applied an object.
func AppliedBy(live *unstructured.Unstructured, manager string) bool {
	return slices.ContainsFunc(live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager && isApply(e) })
}

// HandOver gives another field manager what Ichor has applied of an object, and lets mark change its metadata.
func (m *Manifests) HandOver(ctx context.Context, obj *unstructured.Unstructured, manager string, mark func(*unstructured.Unstructured)) error {
	return m.edit(ctx, obj, manager, func(live *unstructured.Unstructured) {
		entries := live.GetManagedFields()
		for i, e := range entries {
			if e.Manager == FieldManager && isApply(e) {
				entries[i].Manager = manager
			}
		}
		live.SetManagedFields(entries)
		mark(live)
	})
}

// Disown removes a field manager from an object, and some annotations.
func (m *Manifests) Disown(ctx context.Context, obj *unstructured.Unstructured, manager string, annotations ...string) error {
	return m.edit(ctx, obj, manager, func(live *unstructured.Unstructured) {
		live.SetManagedFields(slices.DeleteFunc(live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager }))
		for _, name := range annotations {
			unstructured.RemoveNestedField(live.Object, "metadata", "annotations", name)
		}
	})
}

func (m *Manifests) edit(ctx context.Context, obj *unstructured.Unstructured, manager string, change func(*unstructured.Unstructured)) error {
	return APIError("change the metadata of "+KeyOf(obj).String(), retry.RetryOnConflict(retry.DefaultRetry, func() error {
		resource, err := m.resource(obj)
		if err != nil {
			return err
		}
		live, err := resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
		if err == nil {
			change(live)
			_, err = resource.Update(ctx, live, metav1.UpdateOptions{FieldManager: manager})
		}
		return err
	}))
}

// AwaitKinds waits until the API serves the kinds of the CustomResourceDefinitions among some objects. Errors: NotYet after a minute.
func (m *Manifests) AwaitKinds(ctx context.Context, objects []*unstructured.Unstructured) error {
	for _, obj := range objects {
		for _, kind := range ServedKinds(obj) {
			of := &unstructured.Unstructured{}
			of.SetGroupVersionKind(kind)
			served := func(context.Context) (bool, error) { _, err := m.mapping(of); return err == nil, nil }
			if wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, time.Minute, true, served) != nil {
				return fault.New(fault.NotYet, "apply "+KeyOf(obj).String(), "its kind is not served yet")
			}
		}
	}
	return nil
}

// ServedKinds returns the kind of a CustomResourceDefinition in each version that it serves; none for other objects.
func ServedKinds(obj *unstructured.Unstructured) (out []schema.GroupVersionKind) {
	group, _, _ := unstructured.NestedString(obj.Object, "spec", "group")
	kind, _, _ := unstructured.NestedString(obj.Object, "spec", "names", "kind")
	field, _, _ := unstructured.NestedFieldNoCopy(obj.Object, "spec", "versions")
	versions, _ := field.([]any)
	for _, item := range versions {
		v, _ := item.(map[string]any)
		if version, _ := v["name"].(string); obj.GetKind() == "CustomResourceDefinition" && v["served"] == true {
			out = append(out, schema.GroupVersionKind{Group: group, Version: version, Kind: kind})
		}
	}
	return out
}

// Ended reports whether a Job or a Pod has ended, and whether it has succeeded.
func Ended(live *unstructured.Unstructured) (ended, succeeded bool) {
	phase, _, _ := unstructured.NestedString(live.Object, "status", "phase")
	ended, succeeded = phase == string(corev1.PodFailed), phase == string(corev1.PodSucceeded)
	for _, c := range conditionsOf(live) {
		ended, succeeded = ended || c.status == "True" && c.kind == "Failed", succeeded || c.status == "True" && c.kind == "Complete"
	}
	return ended || succeeded, succeeded
}

// Failure returns the reason that a Job gives for its failure; empty if it gives none.
func Failure(live *unstructured.Unstructured) string {
	for _, c := range conditionsOf(live) {
		if c.status == "True" && c.kind == "Failed" {
			return c.text()
		}
	}
	return ""
}

// Error gives an error of client-go its kind, and takes the values of refused objects out of it.
func Error(op string, err error) error { return APIError(op, err) }

// ObjectKey identifies an object in any version of its API.
type ObjectKey struct{ group, kind, namespace, name string }

func (k ObjectKey) String() string { return describe(k.kind, k.namespace, k.name) }

// KeyOf returns the key of an object.
func KeyOf(obj *unstructured.Unstructured) ObjectKey {
	gvk := obj.GroupVersionKind()
	return ObjectKey{gvk.Group, gvk.Kind, obj.GetNamespace(), obj.GetName()}
}

// ChangeOf returns a change that only names an object.
func ChangeOf(obj *unstructured.Unstructured) live.ObjectChange {
	return live.ObjectChange{APIVersion: obj.GetAPIVersion(), Kind: obj.GetKind(), Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

// IsHook reports whether an object is a hook of a Helm chart.
func IsHook(obj *unstructured.Unstructured) bool {
	return obj.GetAnnotations()[cluster.HookAnnotation] != ""
}

// FinalizersWithin is how long deleted objects may take to go. Their controller may be among them.
const FinalizersWithin = time.Minute

// WhyTerminating is the reason of an object with live.ChangeTerminating.
const WhyTerminating = "it is deleted, and waits for its finalizers"

// AwaitGone waits for the finalizers of deleted objects, and returns the objects that were not seen to be gone after a time.
func (m *Manifests) AwaitGone(ctx context.Context, objects []*unstructured.Unstructured, within time.Duration) []*unstructured.Unstructured {
	left := slices.Clone(objects)
	_ = wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, within, true, func(ctx context.Context) (bool, error) {
		left = slices.DeleteFunc(left, func(obj *unstructured.Unstructured) bool {
			live, err := m.Find(ctx, obj)
			return err == nil && (live == nil || live.GetDeletionTimestamp() == nil)
		})
		return len(left) == 0, nil
	})
	return left
}
