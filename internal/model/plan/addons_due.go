package plan

import (
	"reflect"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// dueAddon begins the entries of a record's Due that name addons to install or upgrade.
const dueAddon = "addon/"

// DueAddons returns the names of the addons that a record says are to be installed or upgraded.
func DueAddons(rec cluster.Record) []string {
	var out []string
	for _, due := range rec.Due {
		name, ok := strings.CutPrefix(due, dueAddon)
		if _, has := rec.Spec.Addon(name); ok && has {
			out = append(out, name)
		}
	}
	return out
}

// LeftAddons returns those of DueAddons that another spec has as they are.
func LeftAddons(rec cluster.Record, spec cluster.Spec) []string {
	return Except(DueAddons(rec), ChangedAddons(rec.Spec, spec))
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

// DueOf returns the entries of a record's Due for addons.
func DueOf(addons []string) []string {
	var out []string
	for _, name := range addons {
		out = append(out, dueAddon+name)
	}
	return out
}
