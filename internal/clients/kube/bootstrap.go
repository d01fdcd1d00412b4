package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// BootstrapManager is the field manager of bootstrap manifests. It is the one of Talos' nodes and of
// talosctl (machinery's constants.KubernetesFieldManagerName), and not FieldManager: a field that is no
// longer rendered is only removed by its own manager, and fields that the spec's manifests set stay.
const BootstrapManager = "talos"

// talosManagers may lose fields to a new rendering. Nodes and talosctl since 1.13
// apply as BootstrapManager; talosctl before that updated as itself.
var talosManagers = []string{BootstrapManager, "talosctl"}

// Bootstrap applies the bootstrap manifests of a control plane, by server-side apply as BootstrapManager.
// It returns the change of each object, in the order in which they are applied: namespaces and definitions
// first, workloads last. Unchanged objects are not written. Nothing is deleted: objects that are in the
// inventory and no longer in the manifests are reported as ChangeLeft.
//
// Fields that Talos has set are overwritten. Fields that another manager has set to another value are kept
// and named in the result.
//
// It is safe to repeat. An object that is refused does not stop the others; the error names all of them:
// Invalid, Conflict, or NotYet when a kind or a namespace does not exist yet.
func (m *Manifests) Bootstrap(ctx context.Context, manifest []byte, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
	objects, err := Decode("rendered by Talos", manifest)
	if err != nil {
		return nil, err
	}
	inventory, err := m.inventory(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(objects, func(a, b *unstructured.Unstructured) int { return bootstrapRank(a) - bootstrapRank(b) })
	out := make([]live.ObjectChange, 0, len(objects))
	var refused []error
	for _, obj := range objects {
		useImages(obj.Object, opts.Images)
		change, err := m.bootstrapObject(ctx, obj, inventory, opts.DryRun)
		switch {
		case err == nil:
			out = append(out, change)
		case fault.Is(err, fault.Invalid, fault.Conflict, fault.NotYet):
			if refused = append(refused, err); opts.DryRun && fault.Is(err, fault.Invalid) {
				change.Problem = dryRunProblem(err)
				out = append(out, change)
			}
		default:
			return out, err
		}
	}
	left, err := m.notRendered(ctx, inventory, objects)
	if err != nil {
		return out, err
	}
	return append(out, left...), joinRefused(refused, len(objects))
}

// joinRefused is one error for all objects that were refused; the first that
// waiting does not help decides about its kind.
func joinRefused(refused []error, all int) error {
	if len(refused) == 0 {
		return nil
	}
	kind := fault.NotYet
	var texts []string
	for _, err := range refused {
		if kind == fault.NotYet {
			kind = fault.KindOf(err)
		}
		texts = append(texts, err.Error())
	}
	return fault.New(kind, "apply bootstrap manifests", "%d of %d objects: %s", len(refused), all, strings.Join(texts, "; "))
}

// bootstrapRank puts workloads behind the ConfigMaps and Secrets that they read.
func bootstrapRank(obj *unstructured.Unstructured) int {
	if r := rank(obj); r < 2 || obj.GroupVersionKind().Group != appsv1.GroupName {
		return r
	}
	return 3
}

// bootstrapObject applies one object, or pretends to.
func (m *Manifests) bootstrapObject(ctx context.Context, obj *unstructured.Unstructured, inventory map[ObjectKey]bool, dry bool) (live.ObjectChange, error) {
	out := ChangeOf(obj)
	op := "apply " + describe(out.Kind, out.Namespace, out.Name)
	resource, err := m.resource(obj)
	switch {
	case dry && meta.IsNoMatchError(err):
		out.Change, out.Problem = live.ChangeCreated, notServed(m.mapper, obj)
		return out, nil
	case err != nil:
		return out, APIError(op, err)
	}
	if err := m.setScope(obj); err != nil {
		return out, APIError(op, err)
	}
	out.Namespace = obj.GetNamespace()
	current, err := resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
	owner := ""
	if err == nil {
		owner = current.GetAnnotations()[inventoryAnnotation]
	}
	switch {
	case apierrors.IsNotFound(err) && inventory[KeyOf(obj)]:
		out.Change = live.ChangeAbsent
		return out, nil
	case err != nil && !apierrors.IsNotFound(err):
		return out, APIError(op, err)
	case owner != "" && owner != inventoryName:
		out.Change = live.ChangeForeign
		return out, nil
	case owner != "" || err != nil && len(inventory) > 0: // it would be taken away, or it is missing
		obj.SetAnnotations(labels.Merge(obj.GetAnnotations(), labels.Set{inventoryAnnotation: inventoryName}))
	}
	return m.applyRendered(ctx, resource, obj, inventory[KeyOf(obj)], dry)
}

// applyRendered is the end of bootstrapObject, for an object that is Talos' to change.
func (m *Manifests) applyRendered(
	ctx context.Context, resource dynamic.ResourceInterface, obj *unstructured.Unstructured, inInventory, dry bool,
) (live.ObjectChange, error) {
	out, op := ChangeOf(obj), "apply "+KeyOf(obj).String()
	current, then, kept, err := resolveConflicts(ctx, resource, obj)
	switch {
	case dry && current == nil && apierrors.IsNotFound(err): // its namespace is to be made first
		out.Change = live.ChangeCreated
		return out, nil
	case err != nil && inInventory: // it would not be created again after a deletion
		return out, asNotYet(APIError(op, err), op)
	case err != nil:
		return out, asNotYet(m.refusal(ctx, op, resource, obj, err), op)
	}
	compareObjects(&out, current, then, obj)
	out.Kept = kept
	if dry || out.Change == live.ChangeUnchanged {
		return out, nil
	}
	_, err = resource.Apply(ctx, obj.GetName(), obj, metav1.ApplyOptions{FieldManager: BootstrapManager, Force: true})
	return out, asNotYet(APIError(op, err), op)
}

// setScope puts an object where its kind belongs: manifests may name a namespace for
// what has none, and none for what has one.
func (m *Manifests) setScope(obj *unstructured.Unstructured) error {
	gvk := obj.GroupVersionKind()
	mapping, err := m.mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	switch {
	case err != nil:
		return err
	case mapping.Scope.Name() != meta.RESTScopeNameNamespace:
		obj.SetNamespace("")
	case obj.GetNamespace() == "":
		obj.SetNamespace(metav1.NamespaceDefault)
	}
	return nil
}

// asNotYet: an apply creates what is missing, so it is the namespace or, right
// after its definition, the kind that is not found.
func asNotYet(err error, op string) error {
	if fault.Is(err, fault.NotFound) {
		return &fault.Error{Kind: fault.NotYet, Op: op, Message: "its namespace or kind does not exist yet", Err: err}
	}
	return err
}

// resolveConflicts finds out what an apply does, as dryRunApply does, and takes those fields
// out of the object that others than Talos have set to other values. They are
// returned with who set them.
func resolveConflicts(ctx context.Context, resource dynamic.ResourceInterface, obj *unstructured.Unstructured) (live, then *unstructured.Unstructured,
	kept []string, err error,
) {
	for range diffAttempts {
		live, then, err = dryRunApply(ctx, resource, obj, BootstrapManager, false)
		others := managersOf(err)
		if live == nil || len(others) == 0 {
			break
		}
		others = slices.DeleteFunc(others, func(m string) bool { return slices.Contains(talosManagers, m) })
		if len(others) == 0 {
			live, then, err = dryRunApply(ctx, resource, obj, BootstrapManager, true)
			break
		}
		found := keepForeignFields(others, live, obj)
		if len(found) == 0 {
			break // the conflict stands: nothing is taken by force
		}
		kept = append(kept, found...)
	}
	slices.Sort(kept)
	return live, then, slices.Compact(kept), err
}

// managersOf are those whose fields an apply would take, sorted; none when err is
// something else.
//
// Vendor text: the API server names a manager in the text of the conflict only.
func managersOf(err error) []string {
	var status apierrors.APIStatus
	if !apierrors.IsConflict(err) || !errors.As(err, &status) || status.Status().Details == nil {
		return nil
	}
	var out []string
	for _, cause := range status.Status().Details.Causes {
		if cause.Type != metav1.CauseTypeFieldManagerConflict {
			continue
		}
		// conflict with "kubectl-edit" using apps/v1: …
		if _, rest, ok := strings.Cut(cause.Message, `"`); ok {
			name, _, _ := strings.Cut(rest, `"`)
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// useImages replaces the images of containers by their repositories.
func useImages(value any, images map[string]string) {
	if len(images) == 0 {
		return
	}
	switch v := value.(type) {
	case map[string]any:
		for _, list := range []string{"containers", "initContainers"} {
			containers, ok := v[list].([]any)
			if !ok {
				continue
			}
			for _, item := range containers {
				if m, ok := item.(map[string]any); ok {
					if next, ok := images[repository(fmt.Sprint(m["image"]))]; ok {
						m["image"] = next
					}
				}
			}
		}
		for _, inner := range v {
			useImages(inner, images)
		}
	case []any:
		for _, inner := range v {
			useImages(inner, images)
		}
	}
}

// repository is an image without tag and digest.
func repository(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndexByte(image, ':'); i >= 0 && !strings.Contains(image[i:], "/") {
		return image[:i]
	}
	return image
}
