package driftplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/plan"
)

// UnverifiedAtCreation returns the entries that the differences of a new cluster need. Its control planes may be spread unevenly,
// since they avoid a zone without capacity.
func UnverifiedAtCreation(all []Difference) (out []string) {
	for _, d := range all {
		if d.Check != plan.CheckSpread && slices.Contains(plan.Lenient, d.Check) {
			out = append(out, plan.UnverifiedEntry(d.Group, d.Check))
		}
	}
	return plan.SortedSet(out)
}

// EnforceUnverified tolerates none of the differences that entries of a record's Unverified name.
func EnforceUnverified(all []Difference, entries []string) []Difference {
	all = slices.Clone(all)
	for i, d := range all {
		all[i].Tolerated = d.Tolerated && !slices.Contains(entries, plan.UnverifiedEntry(d.Group, d.Check))
	}
	return all
}
