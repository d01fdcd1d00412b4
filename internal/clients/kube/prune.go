package kube

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Prune deletes the objects of former manifests that the current ones lack, and returns what became of each:
// ChangeDeleted, ChangeAbsent, or ChangeForeign, ChangeLeft and ChangeTerminating with the reason why it stays. Webhooks go first, the
// others in the reverse order of the manifests. The API server deletes what objects own. Finalizers get FinalizersWithin.
//
// Only objects that Ichor has applied are deleted, as they were when that was determined. Objects that another client
// manages stay, and all that hold data: see cluster.IsKeptKind, and the owners of PersistentVolumeClaims. A namespace loses the
// labels that only Ichor has set, unless a workload stays in it, which may need them. Safe to repeat. Errors: Invalid as of Decode;
// Unavailable, also while the API does not say whether it serves a kind.
func (m *Manifests) Prune(ctx context.Context, former, current [][]byte) ([]live.ObjectChange, error) {
	m.mapper.Reset() // definitions may have changed since they were read
	wanted := map[ObjectKey]bool{}
	for _, body := range current {
		objects, err := Decode("of the spec", body)
		if err != nil {
			return nil, err
		}
		for _, obj := range objects {
			key, _, err := m.locate(ctx, obj)
			if err != nil {
				return nil, err
			}
			wanted[key] = true
		}
	}
	var gone []*unstructured.Unstructured
	for _, body := range former {
		objects, err := Decode("of an earlier spec", body)
		if err != nil {
			return nil, err
		}
		gone = append(gone, objects...)
	}
	slices.Reverse(gone)
	slices.SortStableFunc(gone, func(a, b *unstructured.Unstructured) int { return pruneRank(a) - pruneRank(b) })
	keeps := m.Keeps(ctx)
	var out []live.ObjectChange
	var objects []*unstructured.Unstructured
	for _, obj := range gone {
		key, resource, err := m.locate(ctx, obj)
		if err != nil {
			return out, err
		}
		if wanted[key] {
			continue
		}
		wanted[key] = true // several former manifests may have it
		change := live.ObjectChange{APIVersion: obj.GetAPIVersion(), Kind: key.kind, Namespace: key.namespace, Name: key.name}
		if err := pruneObject(ctx, resource, obj, keeps, &change); err != nil {
			return out, err
		}
		out, objects = append(out, change), append(objects, obj)
	}
	return out, m.finishPrune(ctx, objects, out)
}

// finishPrune corrects the changes of deleted objects that are not gone, and takes back the labels of namespaces. Each object has one change.
func (m *Manifests) finishPrune(ctx context.Context, objects []*unstructured.Unstructured, changes []live.ObjectChange) error {
	var deleted []*unstructured.Unstructured
	for i, o := range changes {
		if o.Change == live.ChangeDeleted {
			deleted = append(deleted, objects[i])
		}
	}
	for _, obj := range m.AwaitGone(ctx, deleted, FinalizersWithin) {
		o := &changes[slices.Index(objects, obj)]
		o.Change, o.Why = live.ChangeTerminating, WhyTerminating
	}
	for _, o := range changes {
		if o.APIVersion == "v1" && o.Kind == "Namespace" && o.Change == live.ChangeLeft {
			if err := m.TakeLabelsBack(ctx, o.Name, FieldManager); err != nil {
				return err
			}
		}
	}
	return APIError("wait for deleted objects", ctx.Err())
}

// TakeLabelsBack removes the labels and annotations of a namespace that only one field manager has set, such as that of its pod security. They
// stay while a workload is there, which may need them: a CronJob does for pods that it has yet to create.
func (m *Manifests) TakeLabelsBack(ctx context.Context, name, manager string) error {
	op := "remove the labels of Namespace " + name
	namespaces := m.dynamic.Resource(corev1.SchemeGroupVersion.WithResource("namespaces"))
	live, err := namespaces.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return APIError(op, err)
	}
	owners := map[types.UID]bool{}
	for _, kind := range []schema.GroupVersionResource{
		appsv1.SchemeGroupVersion.WithResource("deployments"), appsv1.SchemeGroupVersion.WithResource("daemonsets"),
		appsv1.SchemeGroupVersion.WithResource("statefulsets"), batchv1.SchemeGroupVersion.WithResource("cronjobs"),
		batchv1.SchemeGroupVersion.WithResource("jobs"), corev1.SchemeGroupVersion.WithResource("pods"),
	} {
		all, err := m.dynamic.Resource(kind).Namespace(name).List(ctx, metav1.ListOptions{})
		if err != nil {
			return APIError(op, err)
		}
		for i := range all.Items {
			if remains, err := m.remains(ctx, &all.Items[i], owners); err != nil || remains {
				return err
			}
		}
	}
	nothing := &unstructured.Unstructured{}
	if manager == FieldManager && managedBy(live, nothing) != "" {
		return nil
	}
	nothing.SetAPIVersion("v1")
	nothing.SetKind("Namespace")
	nothing.SetName(name)
	nothing.SetUID(live.GetUID()) // otherwise it would be created again if it is deleted meanwhile
	_, err = namespaces.Apply(ctx, name, nothing, metav1.ApplyOptions{FieldManager: manager, Force: true})
	return APIError(op, err)
}

// remains reports whether an object is not being deleted, and will not be because its controller is: the API server deletes the pods of a
// Deployment some time after it. owners has the answers for controllers that were looked at.
func (m *Manifests) remains(ctx context.Context, obj *unstructured.Unstructured, owners map[types.UID]bool) (bool, error) {
	ref := metav1.GetControllerOf(obj)
	if obj.GetDeletionTimestamp() != nil || ref == nil {
		return obj.GetDeletionTimestamp() == nil, nil
	}
	if remains, known := owners[ref.UID]; known {
		return remains, nil
	}
	owner := &unstructured.Unstructured{}
	owner.SetAPIVersion(ref.APIVersion)
	owner.SetKind(ref.Kind)
	owner.SetNamespace(obj.GetNamespace())
	owner.SetName(ref.Name)
	key, resource, err := m.locate(ctx, owner)
	if err != nil {
		return false, err
	}
	remains := false
	if resource != nil { // otherwise its kind was deleted, and it with that
		live, err := resource.Get(ctx, ref.Name, metav1.GetOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return false, APIError("find the owner "+key.String(), err)
		}
		if err == nil && live.GetUID() == ref.UID {
			if remains, err = m.remains(ctx, live, owners); err != nil {
				return false, err
			}
		}
	}
	owners[ref.UID] = remains
	return remains, nil
}

// Covers reports whether the current manifests have all objects of a former one, so that Prune would find none to delete
// in it. It is false if a manifest cannot be read.
func (m *Manifests) Covers(former []byte, current [][]byte) bool {
	wanted := map[ObjectKey]bool{}
	for _, body := range current {
		objects, err := Decode("of the spec", body)
		if err != nil {
			return false
		}
		for _, obj := range objects {
			wanted[KeyOf(obj)] = true
		}
	}
	objects, err := Decode("of an earlier spec", former)
	return err == nil && !slices.ContainsFunc(objects, func(obj *unstructured.Unstructured) bool { return !wanted[KeyOf(obj)] })
}

// pruneRank puts what answers requests of the API before the workloads behind it: without them it would fail such
// requests.
func pruneRank(obj *unstructured.Unstructured) int {
	switch obj.GetKind() {
	case "ValidatingWebhookConfiguration", "MutatingWebhookConfiguration", "APIService":
		return 0
	}
	return 1
}

// locate returns the key of an object with the namespace that its kind has, whatever the manifest says, and where it is
// read. The latter is nil when the API does not serve the kind, so that there is no such object.
func (m *Manifests) locate(ctx context.Context, obj *unstructured.Unstructured) (ObjectKey, dynamic.ResourceInterface, error) {
	key := KeyOf(obj)
	op := "find " + key.String()
	mapping, err := m.mapper.RESTMapping(schema.GroupKind{Group: key.group, Kind: key.kind})
	switch {
	case meta.IsNoMatchError(err):
		return key, nil, m.proveUnserved(ctx, op, obj.GroupVersionKind().GroupVersion())
	case err != nil:
		return key, nil, APIError(op, err)
	case mapping.Scope.Name() != meta.RESTScopeNameNamespace:
		key.namespace = ""
		return key, m.dynamic.Resource(mapping.Resource), nil
	}
	key.namespace = cmp.Or(key.namespace, metav1.NamespaceDefault)
	return key, m.dynamic.Resource(mapping.Resource).Namespace(key.namespace), nil
}

// proveUnserved returns nil when the API server says which kinds a version of a group has, or that there is no such
// version. Another server behind it may not answer, and then its kinds are missing, too.
func (m *Manifests) proveUnserved(ctx context.Context, op string, version schema.GroupVersion) error {
	path := []string{"apis", version.Group, version.Version}
	if version.Group == "" {
		path = []string{"api", version.Version}
	}
	err := m.core.RESTClient().Get().AbsPath(path...).Do(ctx).Error()
	if apierrors.IsNotFound(err) {
		return nil
	}
	return APIError(op, err)
}

// KeepReason says why an object is not deleted although its owner lacks it; empty if it is deleted.
type KeepReason func(live *unstructured.Unstructured) (why string, err error)

// Keeps returns the KeepReason for objects that hold data, and for those whose chart says that they stay.
func (m *Manifests) Keeps(ctx context.Context) KeepReason {
	owners := sync.OnceValues(func() (map[types.UID]string, error) { return m.claimOwners(ctx) })
	return func(live *unstructured.Unstructured) (string, error) {
		claims, _, _ := unstructured.NestedString(live.Object, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted")
		switch {
		case cluster.IsKeptKind(live.GetKind()):
			return "it may hold data; delete it yourself", nil
		case HasKeepPolicy(live):
			return "its Helm chart marks it to be kept; delete it yourself", nil
		case IsHook(live) && !cluster.RunsOnce(live.GetKind()):
			return "a hook of its Helm chart made it, and its next version may need it; delete it yourself", nil
		case live.GetKind() == "StatefulSet" && claims == "Delete":
			return "its PersistentVolumeClaims would be deleted with it; delete it yourself", nil
		}
		own, err := owners()
		if claim := own[live.GetUID()]; claim != "" {
			return "its PersistentVolumeClaim " + claim + " would be deleted with it; delete it yourself", nil
		}
		return "", err
	}
}

// pruneObject deletes an object, or says why it stays.
func pruneObject(ctx context.Context, resource dynamic.ResourceInterface, obj *unstructured.Unstructured, keeps KeepReason, out *live.ObjectChange) error {
	op := "delete " + out.String()
	if resource == nil {
		out.Change = live.ChangeAbsent
		return nil
	}
	for range diffAttempts {
		current, err := resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			out.Change = live.ChangeAbsent
			return nil
		}
		if err != nil {
			return APIError(op, err)
		}
		if current.GetDeletionTimestamp() != nil {
			out.Change = live.ChangeDeleted
			return nil
		}
		out.Change = live.ChangeLeft
		if out.Why, err = keeps(current); err != nil || out.Why != "" {
			return err
		}
		if out.Change, out.Why = stays(current, obj); out.Why != "" {
			return nil
		}
		uid, version, dependents := current.GetUID(), current.GetResourceVersion(), metav1.DeletePropagationBackground
		err = resource.Delete(ctx, obj.GetName(), metav1.DeleteOptions{
			Preconditions: &metav1.Preconditions{UID: &uid, ResourceVersion: &version}, PropagationPolicy: &dependents,
		})
		if apierrors.IsConflict(err) {
			continue
		}
		err = APIError(op, err)
		switch {
		case fault.Is(err, fault.NotFound):
			return nil
		case fault.Is(err, fault.Invalid): // a webhook or a policy protects it
			out.Change, out.Why = live.ChangeLeft, err.Error()
			return nil
		}
		return err
	}
	return fault.New(fault.Unavailable, op, "its deletion conflicted with another change %d times", diffAttempts)
}

// HasKeepPolicy reports whether an object is to stay when its chart is removed. Helm's uninstall ignores case and spaces, too.
func HasKeepPolicy(obj *unstructured.Unstructured) bool {
	return strings.EqualFold(strings.TrimSpace(obj.GetAnnotations()["helm.sh/resource-policy"]), "keep")
}

// stays returns why an object is not deleted, by its manifest and its managers, with the change to report; the reason is empty when it is.
func stays(current, obj *unstructured.Unstructured) (change, why string) {
	if HasKeepPolicy(obj) || IsHook(obj) && !cluster.RunsOnce(obj.GetKind()) {
		return live.ChangeLeft, "its Helm chart marks it to be kept; delete it yourself"
	}
	if by := managedBy(current, obj); by != "" {
		return live.ChangeForeign, "managed by " + by
	}
	// An object that was applied without any field has no manager, either.
	if !AppliedBy(current, FieldManager) {
		return live.ChangeForeign, "Ichor is not among its field managers"
	}
	return live.ChangeDeleted, ""
}

// marks are annotations by which clients that do not apply on the server know their objects.
var marks = []struct{ annotation, client string }{
	{corev1.LastAppliedConfigAnnotation, "kubectl apply"},
	{"meta.helm.sh/release-name", "Helm"},
	{inventoryAnnotation, "the inventory of another client"},
}

// managedBy names another client than Ichor that manages an object; empty when there is none. Updates by controllers,
// and changes by hand, do not count. Nor do marks that the manifest itself has.
func managedBy(live, obj *unstructured.Unstructured) string {
	if owner := metav1.GetControllerOf(live); owner != nil {
		return describe(owner.Kind, "", owner.Name)
	}
	for _, entry := range live.GetManagedFields() {
		if entry.Manager != FieldManager && isApply(entry) {
			return entry.Manager
		}
	}
	for _, m := range marks {
		if v := live.GetAnnotations()[m.annotation]; v != "" && v != obj.GetAnnotations()[m.annotation] {
			return m.client
		}
	}
	return ""
}

// isApply reports whether an entry is of a server-side apply of the whole object.
func isApply(e metav1.ManagedFieldsEntry) bool {
	return e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
}
