package kube

import (
	"cmp"
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Where Talos since 1.13 keeps the list of what it has applied, and how it marks
// objects as part of it (machinery's constants, cli-utils' annotation).
const (
	inventoryNamespace  = metav1.NamespaceSystem
	inventoryName       = "talos-bootstrap-manifests-inventory"
	inventoryAnnotation = "config.k8s.io/owning-inventory"
)

// inventory is what Talos has applied once. Releases before 1.13 keep none, which
// is empty.
func (m *Manifests) inventory(ctx context.Context) (map[ObjectKey]bool, error) {
	cm, err := m.core.ConfigMaps(inventoryNamespace).Get(ctx, inventoryName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, APIError("read the inventory of bootstrap manifests", err)
	}
	out := make(map[ObjectKey]bool, len(cm.Data))
	for entry := range cm.Data {
		if key, ok := parseKey(entry); ok {
			out[key] = true
		}
	}
	return out, nil
}

// parseKey reads "namespace_name_group_kind"; no part holds an underscore, but
// names of roles have "__" for a colon.
func parseKey(entry string) (ObjectKey, bool) {
	namespace, rest, ok := strings.Cut(entry, "_")
	if !ok {
		return ObjectKey{}, false
	}
	rest, kind, ok := cutLast(rest)
	if !ok {
		return ObjectKey{}, false
	}
	name, group, ok := cutLast(rest)
	return ObjectKey{group, kind, namespace, strings.ReplaceAll(name, "__", ":")}, ok && name != "" && kind != ""
}

func cutLast(s string) (before, after string, found bool) {
	i := strings.LastIndexByte(s, '_')
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+1:], true
}

// notRendered are the objects that the inventory names, that exist and that are not
// rendered any more, sorted.
func (m *Manifests) notRendered(ctx context.Context, inventory map[ObjectKey]bool, rendered []*unstructured.Unstructured) ([]live.ObjectChange, error) {
	gone := make(map[ObjectKey]bool, len(inventory))
	for key := range inventory {
		gone[key] = true
	}
	for _, obj := range rendered {
		key := KeyOf(obj)
		delete(gone, key)
		if key.namespace == "" { // its kind is not served, so it may be in the default namespace
			delete(gone, ObjectKey{key.group, key.kind, metav1.NamespaceDefault, key.name})
		}
	}
	var out []live.ObjectChange
	for key := range gone {
		current, err := m.find(ctx, key)
		if err != nil {
			return nil, err
		}
		if current != nil {
			out = append(out,
				live.ObjectChange{APIVersion: current.GetAPIVersion(), Kind: key.kind, Namespace: key.namespace, Name: key.name, Change: live.ChangeLeft})
		}
	}
	slices.SortFunc(out, func(a, b live.ObjectChange) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return out, nil
}

// find reads an object in whatever version the API serves; nil when there is none.
func (m *Manifests) find(ctx context.Context, key ObjectKey) (*unstructured.Unstructured, error) {
	op := "read " + key.String()
	mapping, err := m.mapper.RESTMapping(schema.GroupKind{Group: key.group, Kind: key.kind})
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, APIError(op, err)
	}
	var resource dynamic.ResourceInterface = m.dynamic.Resource(mapping.Resource)
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		resource = m.dynamic.Resource(mapping.Resource).Namespace(key.namespace)
	}
	live, err := resource.Get(ctx, key.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return live, APIError(op, err)
}
