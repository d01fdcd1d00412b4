package plan

import (
	"slices"
)

// SortedKeys returns the keys of a map in order.
func SortedKeys[T any](m map[string]T) []string {
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
}

// Except returns the items of a list that another one does not have; nil when there are none.
func Except[T comparable](list, less []T) []T {
	var out []T
	for _, s := range list {
		if !slices.Contains(less, s) {
			out = append(out, s)
		}
	}
	return out
}

// SortedSet sorts a list in place, and returns it without duplicates.
func SortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}
