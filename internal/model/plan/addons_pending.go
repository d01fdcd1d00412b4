package plan

import (
	"maps"
	"reflect"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// PendingAddons returns the names of the addons that a record says are to be installed or upgraded.
func PendingAddons(rec cluster.Record) []string {
	var out []string
	for _, w := range rec.Pending {
		if _, has := rec.Spec.Addon(w.Name); has && w.Kind == cluster.WorkAddon {
			out = append(out, w.Name)
		}
	}
	return out
}

// UnverifiedAddons names the addons of a record that are cluster.AddonUnverified, except those that are still to be installed or upgraded.
func UnverifiedAddons(rec cluster.Record) (out []string) {
	for _, a := range rec.Spec.Addons {
		if rec.AddonBaselines[a.Name] == cluster.AddonUnverified && !rec.LacksAddon(a.Name) {
			out = append(out, a.Name)
		}
	}
	return out
}

// LeftAddons returns those of PendingAddons that another spec has as they are.
func LeftAddons(rec cluster.Record, spec cluster.Spec) []string {
	return Except(PendingAddons(rec), ChangedAddons(rec.Spec, spec))
}

// ChangedAddons returns the names of the addons that are new in a spec, or for which the cluster has to change.
//
//workflowcheck:ignore The checker cannot see that reflection only reads the two values.
func ChangedAddons(was, now cluster.Spec) []string {
	var out []string
	for _, a := range now.Addons {
		o, _ := was.Addon(a.Name)
		if !reflect.DeepEqual(o.Rendered, a.Rendered) || !reflect.DeepEqual(o.NamespaceLabels, a.NamespaceLabels) {
			out = append(out, a.Name)
		}
	}
	return out
}

// DueAddons returns the addons of a spec whose state before the change's end says nothing about it: those that are still to be installed, and
// those that it edits. Another minor version of Kubernetes changes each addon, and edits none.
func DueAddons(rec cluster.Record, spec cluster.Spec) (out []string) {
	sameBody := func(a, b cluster.Source) bool { return a.SHA256 == b.SHA256 }
	for _, name := range SortedSet(append(ChangedAddons(rec.Spec, spec), PendingAddons(rec)...)) {
		was, had := rec.Spec.Addon(name)
		a, _ := spec.Addon(name)
		if !had || rec.Installing(was) || was.Chart.SHA256 != a.Chart.SHA256 || was.SkipCRDs != a.SkipCRDs || was.Rendered.Patches != a.Rendered.Patches ||
			!slices.EqualFunc(was.Values, a.Values, sameBody) || !maps.Equal(was.NamespaceLabels, a.NamespaceLabels) {
			out = append(out, name)
		}
	}
	return out
}
