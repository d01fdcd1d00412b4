package plan

import "slices"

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
