package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// DiffManifests returns the changes that Apply of the same manifest would make, by a dry run of
// server-side apply. Nothing changes. Objects that are not in the manifest do not occur, since Apply does
// not change them. Objects whose namespace or kind does not exist yet are ChangeCreated. Errors: Invalid
// as of Decode, and for the first object that the API refuses. The result then has all objects, and each refused one has a Problem.
func (m *Manifests) DiffManifests(ctx context.Context, name string, manifest []byte) ([]live.ObjectChange, error) {
	objects, err := Decode(name, manifest)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(objects, func(a, b *unstructured.Unstructured) int { return rank(a) - rank(b) })
	out := make([]live.ObjectChange, 0, len(objects))
	var refused error
	for _, obj := range objects {
		change, err := m.diffObject(ctx, " of manifest "+name, obj, FieldManager)
		if err != nil && change.Problem == nil {
			return out, err
		}
		out, refused = append(out, change), cmp.Or(refused, err)
	}
	return out, refused
}

// DiffObject is DiffManifests for one object, in the name of a field manager.
func (m *Manifests) DiffObject(ctx context.Context, obj *unstructured.Unstructured, manager string) (live.ObjectChange, error) {
	return m.diffObject(ctx, "", obj, manager)
}

func (m *Manifests) diffObject(ctx context.Context, of string, obj *unstructured.Unstructured, manager string) (live.ObjectChange, error) {
	op := "compare " + describe(obj.GetKind(), obj.GetNamespace(), obj.GetName()) + of
	out := ChangeOf(obj)
	out.Change = live.ChangeCreated
	resource, err := m.resource(obj)
	if meta.IsNoMatchError(err) {
		out.Problem = notServed(m.mapper, obj)
		return out, nil
	}
	if err != nil {
		return out, APIError(op, err)
	}
	current, then, err := dryRunApply(ctx, resource, obj, manager, true)
	var removed, kept []string
	if current != nil {
		removed, kept = dropEarlierOwners(current.DeepCopy(), obj, manager)
	}
	err = m.refusal(ctx, op, resource, obj, err)
	refusal, isRefusal := errors.AsType[*Refusal](err)
	switch {
	case err == nil:
		out.Namespace = then.GetNamespace()
		compareObjects(&out, current, then, obj)
	case current == nil && fault.Is(err, fault.NotFound): // its namespace is to be made first
		return out, nil
	case isRefusal && !refusal.Immutable && len(removed) > 0: // the dry run still had these fields
	case fault.Is(err, fault.Invalid):
		out.Change, out.Problem = "", dryRunProblem(err)
		return out, err
	default:
		return out, err
	}
	if len(removed) > 0 {
		out.Change, out.Fields = live.ChangeChanged, slices.Compact(slices.Sorted(slices.Values(append(out.Fields, removed...))))
	}
	if manager == FieldManager {
		out.Kept = kept
	}
	return out, nil
}

// compareObjects sets the change of an object from its live state, nil when it does not exist, and its
// state after the apply.
func compareObjects(out *live.ObjectChange, current, then, obj *unstructured.Unstructured) {
	if current == nil {
		out.Change = live.ChangeCreated
		return
	}
	if _, given := obj.Object["status"]; !given { // controllers write it meanwhile
		delete(current.Object, "status")
		delete(then.Object, "status")
	}
	withoutBookkeeping(current)
	withoutBookkeeping(then)
	compare("", current.Object, then.Object, obj.GetKind() != "Secret", &out.Fields)
	out.Change = live.ChangeUnchanged
	if len(out.Fields) > 0 {
		out.Change = live.ChangeChanged
		slices.Sort(out.Fields)
	}
}

// diffAttempts is how often a comparison is tried when the object changes between its two calls.
const diffAttempts = 5

// dryRunApply returns an object as it is, nil when it does not exist, and as it would
// be after an apply by a manager. A dry run keeps the version of what it is based
// on, so both are of the same moment.
func dryRunApply(ctx context.Context, resource dynamic.ResourceInterface, obj *unstructured.Unstructured, manager string, force bool) (live,
	then *unstructured.Unstructured, err error,
) {
	for range diffAttempts {
		live, err = resource.Get(ctx, obj.GetName(), metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			live, err = nil, nil
		}
		if err != nil {
			return nil, nil, err
		}
		then, err = resource.Apply(ctx, obj.GetName(), obj, metav1.ApplyOptions{
			FieldManager: manager, Force: force, DryRun: []string{metav1.DryRunAll},
		})
		if err != nil || live == nil || live.GetResourceVersion() == then.GetResourceVersion() {
			break
		}
	}
	return live, then, err
}

// withoutBookkeeping drops what the API server writes by itself.
func withoutBookkeeping(obj *unstructured.Unstructured) {
	for _, field := range []string{"managedFields", "resourceVersion", "generation", "creationTimestamp", "uid"} {
		unstructured.RemoveNestedField(obj.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(obj.Object, "metadata", "annotations", appsv1.DeprecatedTemplateGeneration)
}

// containerImage matches the paths of containers' images; a key "image" of a
// ConfigMap may hold anything.
var containerImage = regexp.MustCompile(`[cC]ontainers\[[^\]]*\]\.image$`)

// compare appends the paths at which two values differ. With images, the values
// of images are shown.
func compare(path string, before, after any, images bool, out *[]string) {
	if equality.Semantic.DeepEqual(before, after) {
		return
	}
	switch b := before.(type) {
	case map[string]any:
		if a, ok := after.(map[string]any); ok {
			keys := maps.Clone(b)
			maps.Copy(keys, a)
			for key := range keys {
				compare(join(path, key), b[key], a[key], images, out)
			}
			return
		}
	case []any:
		if a, ok := after.([]any); ok {
			compareLists(path, b, a, images, out)
			return
		}
	}
	was, isText := before.(string)
	becomes, both := after.(string)
	if images && isText && both && containerImage.MatchString(path) {
		path += ": " + was + " -> " + becomes
	}
	*out = append(*out, path)
}

// compareLists compares lists by the names of their elements when all have one,
// as containers and variables do, otherwise by place.
func compareLists(path string, before, after []any, images bool, out *[]string) {
	b, named := byName(before)
	a, alsoNamed := byName(after)
	if !named || !alsoNamed {
		for i := range max(len(before), len(after)) {
			compare(fmt.Sprintf("%s[%d]", path, i), at(before, i), at(after, i), images, out)
		}
		return
	}
	keys := maps.Clone(b)
	maps.Copy(keys, a)
	found := len(*out)
	for key := range keys {
		compare(fmt.Sprintf("%s[name=%s]", path, key), b[key], a[key], images, out)
	}
	if len(*out) == found { // the same elements in another order
		*out = append(*out, path)
	}
}

func byName(list []any) (map[string]any, bool) {
	out := make(map[string]any, len(list))
	for _, item := range list {
		m, ok := item.(map[string]any)
		if !ok {
			return nil, false
		}
		name, ok := m["name"].(string)
		if _, twice := out[name]; !ok || twice {
			return nil, false
		}
		out[name] = item
	}
	return out, true
}

func at(list []any, i int) any {
	if i < len(list) {
		return list[i]
	}
	return nil
}

// join appends a key to a path; keys with dots, such as names of annotations,
// are put in brackets.
func join(path, key string) string {
	switch {
	case strings.ContainsAny(key, "./[]"):
		return path + "[" + key + "]"
	case path == "":
		return key
	default:
		return path + "." + key
	}
}
