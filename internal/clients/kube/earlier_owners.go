package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// DropEarlierOwners lets the next apply of an object by a manager remove the fields that it has applied and that the object no longer has.
// Server-side apply keeps a field while another manager owns it, as does the client that created the object with the same value. Fields that
// the manager has never applied stay with their owners, since a manifest may have only a part of an object. Safe to repeat.
func (m *Manifests) DropEarlierOwners(ctx context.Context, obj *unstructured.Unstructured, manager string) error {
	live, err := m.Find(ctx, obj)
	if err != nil || live == nil {
		return err
	}
	if removed, _ := dropEarlierOwners(live, obj, manager); len(removed) == 0 {
		return nil
	}
	return m.edit(ctx, obj, manager, func(live *unstructured.Unstructured) { dropEarlierOwners(live, obj, manager) })
}

// isEarlierOwner reports whether an entry is of a client from which objects are taken over. Controllers are not, nor is kubectl scale.
func isEarlierOwner(e metav1.ManagedFieldsEntry) bool {
	return e.Subresource == "" && (strings.HasPrefix(e.Manager, "kubectl") || !isApply(e) && (e.Manager == "helm" || e.Manager == "before-first-apply"))
}

// dropEarlierOwners does the work of DropEarlierOwners on a copy of the cluster's object. It returns the paths that the apply removes only
// because of it, and those that stay, with their owners.
func dropEarlierOwners(live, obj *unstructured.Unstructured, manager string) (removed, kept []string) {
	entries := live.GetManagedFields()
	own := slices.IndexFunc(entries, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager && isApply(e) })
	if own < 0 {
		return nil, nil
	}
	mine := fieldsOf(entries[own])
	var keys []string
	if manager == FieldManager && obj.GetKind() == "Secret" && obj.GetAPIVersion() == "v1" {
		keys = droppedStringData(mine, obj)
	}
	for i, e := range entries {
		if i == own {
			continue
		}
		theirs := fieldsOf(e)
		if !isEarlierOwner(e) {
			keys = slices.DeleteFunc(keys, func(key string) bool { return ownsKey(theirs, "f:data", key) || ownsKey(theirs, "f:stringData", key) })
		}
		switch paths := dropFields("", mine, theirs, obj.Object); {
		case len(paths) == 0:
		case isEarlierOwner(e):
			body, _ := json.Marshal(theirs) // it was read from JSON
			entries[i].FieldsV1, removed = metav1.NewFieldsV1(string(body)), append(removed, paths...)
		default:
			for _, path := range paths {
				kept = append(kept, fmt.Sprintf("%s: set by %s", path, e.Manager))
			}
		}
	}
	live.SetManagedFields(entries)
	for _, key := range keys {
		if _, has, _ := unstructured.NestedString(live.Object, "data", key); has {
			unstructured.RemoveNestedField(live.Object, "data", key)
			removed = append(removed, join("data", key))
		}
	}
	return removed, kept
}

// droppedStringData returns the keys that were applied as stringData, and that a Secret no longer has. The API server moves them into data,
// where the manager does not own them.
func droppedStringData(mine map[string]any, obj *unstructured.Unstructured) (out []string) {
	applied, _ := mine["f:stringData"].(map[string]any)
	for _, field := range slices.Sorted(maps.Keys(applied)) {
		key, isField := strings.CutPrefix(field, "f:")
		_, asText, _ := unstructured.NestedFieldNoCopy(obj.Object, "stringData", key)
		_, asData, _ := unstructured.NestedFieldNoCopy(obj.Object, "data", key)
		if isField && !asText && !asData {
			out = append(out, key)
		}
	}
	return out
}

func ownsKey(owned map[string]any, field, key string) bool {
	_, has, _ := unstructured.NestedFieldNoCopy(owned, field, "f:"+key)
	return has
}

// fieldsOf returns the fields of a manager, in the format that fieldWalk reads.
func fieldsOf(e metav1.ManagedFieldsEntry) (out map[string]any) {
	if e.FieldsV1 != nil {
		_ = json.Unmarshal(e.FieldsV1.GetRawBytes(), &out) // there is no other format
	}
	return out
}

// dropFields removes the fields from theirs that are also in mine and that want lacks, and returns their paths. An element of a list and
// a structure in the spec go as a whole, since their creator also owns their defaults. Of other maps, such as data, only single keys go.
func dropFields(path string, mine, theirs map[string]any, want any) (out []string) {
	for _, key := range slices.Sorted(maps.Keys(mine)) {
		ours, _ := mine[key].(map[string]any)
		shared, ok := theirs[key].(map[string]any)
		if !ok || key == "." {
			continue
		}
		at, inner, wanted := childOf(path, key, want)
		if !wanted && (len(ours)+len(shared) == 0 || !strings.HasPrefix(key, "f:") || strings.HasPrefix(at, "spec.")) {
			delete(theirs, key)
			out = append(out, at)
			continue
		}
		paths := dropFields(at, ours, shared, inner)
		if out = append(out, paths...); len(paths) > 0 && len(shared) == 0 { // an empty map would mean the field itself
			delete(theirs, key)
		}
	}
	return out
}

// childOf returns the path and the value that a key of managedFields names in a value, and whether it has that.
func childOf(path, key string, value any) (at string, child any, has bool) {
	list, _ := value.([]any)
	switch kind, name, _ := strings.Cut(key, ":"); kind {
	case "f":
		fields, _ := value.(map[string]any)
		child, has = fields[name]
		return join(path, name), child, has
	case "k":
		var keys map[string]any
		_ = json.Unmarshal([]byte(name), &keys) // without keys, every element matches
		found := element(list, keys)
		return fmt.Sprintf("%s[%s]", path, keyText(keys)), found, found != nil
	case "v":
		_ = json.Unmarshal([]byte(name), &child) // the API server has written it
		return path, nil, slices.ContainsFunc(list, func(item any) bool { return equality.Semantic.DeepEqual(item, child) })
	}
	return path, nil, true
}

// KeepFieldsUpdatedBy removes the fields from obj that clients have set to other values in the cluster by an update, up to a time of the API server.
func KeepFieldsUpdatedBy(until time.Time, live, obj *unstructured.Unstructured) {
	for _, e := range live.GetManagedFields() {
		if e.Operation == metav1.ManagedFieldsOperationUpdate && e.Subresource == "" && e.Time != nil && !e.Time.After(until) {
			(&fieldWalk{owner: e.Manager}).fields("", fieldsOf(e), live.Object, obj.Object)
		}
	}
}
