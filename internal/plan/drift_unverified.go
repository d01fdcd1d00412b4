package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// lenient are the checks whose differences fail only a change of their fields: no other change would replace a machine for them.
var lenient = []Check{CheckZone, CheckDisk, CheckImage, CheckSpot, CheckNetworks, CheckAntiAffinity, CheckSpread}

func unverified(group string, c Check) string { return group + "/" + string(c) }

// Unverified returns the entries of a record's Unverified for a change of its spec.
func Unverified(was, want cluster.Spec) (out []string) {
	for _, d := range compareSpecs(was, want) {
		added := d.key == "nodeGroups[]" && d.rule.effect == EffectCreate
		for _, c := range lenient {
			if c != CheckSpread && (added || slices.Contains(fieldRules[d.key].seen, c)) {
				out = append(out, unverified(d.group, c))
			}
		}
	}
	if spreads(alike(was, want)) { // no other change moves a control plane for that
		out = append(out, unverified(cluster.ControlPlaneGroup, CheckSpread))
	}
	return SortedSet(out)
}

// UnverifiedAtCreation returns the entries that the differences of a new cluster need. Its control planes may be spread unevenly,
// since they avoid a zone without capacity.
func UnverifiedAtCreation(all []Difference) (out []string) {
	for _, d := range all {
		if d.Check != CheckSpread && slices.Contains(lenient, d.Check) {
			out = append(out, unverified(d.Group, d.Check))
		}
	}
	return SortedSet(out)
}

// Demand tolerates none of the differences that entries of a record's Unverified name.
func Demand(all []Difference, entries []string) []Difference {
	all = slices.Clone(all)
	for i, d := range all {
		all[i].Tolerated = d.Tolerated && !slices.Contains(entries, unverified(d.Group, d.Check))
	}
	return all
}
