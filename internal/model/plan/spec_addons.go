package plan

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Rules for addons.
var (
	addonApplied = fieldRule{effect: EffectNow, seen: by(CheckAddons), staged: true}
	addonKept    = fieldRule{effect: EffectNow, note: "its objects stay as they are", staged: true}
	addonRemoved = fieldRule{effect: EffectNow, note: "its Helm release is uninstalled, except namespaces, definitions and volumes", staged: true}
)

// addonPermanent is for permanent addons that only one of two specs has.
var addonPermanent = fieldRule{
	effect: EffectRefused, note: "it is permanent: it cannot be added to or removed from a running cluster" + secondCluster,
}

// addonRenamed is for another release of the same chart. It would not get the data of the former one, or not its passwords.
var addonRenamed = fieldRule{
	effect: EffectRefused,
	note: "the name and namespace of a Helm release cannot change; restore the previous ones, " +
		"or remove the addon in one change and add a new one in the next",
}

// compareAddons compares addons by name and by what they were made of.
func compareAddons(at difference, was, want []cluster.Addon) []difference {
	named := func(list []cluster.Addon, name string) int {
		return slices.IndexFunc(list, func(a cluster.Addon) bool { return a.Name == name })
	}
	var out []difference
	for _, a := range want {
		d := at
		d.Field, d.rule, d.To = at.Field+"["+a.Name+"]", addonApplied, addonText(a)
		i := named(was, a.Name)
		if i < 0 && a.Permanent {
			d.rule = addonPermanent
		}
		if slices.ContainsFunc(was, func(o cluster.Addon) bool { return i < 0 && o.Chart.Name == a.Chart.Name && named(want, o.Name) < 0 }) {
			d.rule = addonRenamed
		}
		if i >= 0 {
			if reflect.DeepEqual(was[i], a) {
				continue
			}
			if d.From = addonText(was[i]); a.Rendered.From != "" && a.Rendered.From == was[i].Rendered.From {
				d.rule = addonKept
			}
			if was[i].Namespace != a.Namespace {
				d.rule = addonRenamed
			}
		}
		out = append(out, d)
	}
	for _, a := range was {
		if named(want, a.Name) < 0 {
			d := at
			d.Field, d.rule, d.From = at.Field+"["+a.Name+"]", addonRemoved, addonText(a)
			if a.Permanent {
				d.rule = addonPermanent
			}
			out = append(out, d)
		}
	}
	return out
}

// addonText names the chart of an addon, and all that the addon was made of by its digest.
func addonText(a cluster.Addon) string {
	if a.Rendered.From == "" {
		return a.Chart.String()
	}
	return fmt.Sprintf("%s (%.12s)", a.Chart, a.Rendered.From)
}
