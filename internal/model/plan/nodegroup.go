package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// RemovalCandidate is a member of a node group that could be removed.
type RemovalCandidate struct {
	ID string
	// HasMachine is true when the machine exists, or may exist.
	HasMachine bool
	// Joined and Ready are the state of its node.
	Joined, Ready bool
	// Failed is true for a member without a working machine.
	Failed bool
	// RequestedAt is when the member was requested.
	RequestedAt time.Time
	// Zone is empty in a group that is not spread over zones. Outside says that it is none of those.
	Zone    string
	Outside bool
	// Stays says that it only counts for its zone, and is not chosen.
	Stays bool
}

// MembersToRemove chooses n members, in the order in which they are removed: failed ones, those without a machine, machines that boot,
// nodes that are not ready, and then ready nodes. Among equals those outside of the group's zones go first, then one of the zone that has
// most, then the youngest. The order of the input does not matter.
func MembersToRemove(all []RemovalCandidate, n int) (out []string) {
	var spread Spread
	for _, c := range all {
		spread.Add(c.Zone, ZoneCount{Staying: 1})
	}
	left := slices.DeleteFunc(slices.Clone(all), func(c RemovalCandidate) bool { return c.Stays })
	for len(out) < n && len(left) > 0 {
		next := slices.MinFunc(left, func(a, b RemovalCandidate) int {
			return cmp.Or(a.removalRank()-b.removalRank(), yes(b.Outside)-yes(a.Outside), spread.compare(b.Zone, a.Zone),
				b.RequestedAt.Compare(a.RequestedAt), strings.Compare(a.ID, b.ID))
		})
		spread.Add(next.Zone, ZoneCount{Staying: -1})
		i := slices.Index(left, next)
		out, left = append(out, next.ID), slices.Delete(left, i, i+1)
	}
	return out
}

func (c RemovalCandidate) removalRank() int {
	switch {
	case c.Failed:
		return 0
	case !c.HasMachine:
		return 1
	case c.Ready:
		return 4
	case c.Joined:
		return 3
	}
	return 2
}

// MembersWithoutMachine chooses up to n members that have no working machine, in the order of
// MembersToRemove. Only these may go when the target size is decreased without naming nodes.
func MembersWithoutMachine(all []RemovalCandidate, n int) []string {
	all = slices.Clone(all)
	for i, c := range all {
		all[i].Stays = c.HasMachine && !c.Failed
	}
	return MembersToRemove(all, n)
}

// FreeSlot returns the lowest slot that is not taken. Slots are reused from the lowest, so that
// placement groups stay full.
func FreeSlot(taken []int) int {
	sorted := slices.Clone(taken)
	slices.Sort(sorted)
	free := 0
	for _, s := range sorted {
		if s == free {
			free++
		}
	}
	return free
}

// PlacementGroup returns the number of the placement group of a slot, when each group takes at most
// limit members.
func PlacementGroup(slot, limit int) int {
	if limit <= 0 {
		return 0
	}
	return slot / limit
}

// Backoff returns how long a group waits after the n-th failure in a row, counted from 1. The time
// doubles up to six times the first one, as in the Cluster Autoscaler.
func Backoff(first time.Duration, n int) time.Duration {
	limit := 6 * first
	for d := first; ; d *= 2 {
		if n <= 1 || d >= limit {
			return min(d, limit)
		}
		n--
	}
}

// AttemptTimeout returns how long one machine may take to join when the total time is shared with
// the machines that may replace it.
func AttemptTimeout(total time.Duration, replacements int) time.Duration {
	return total / time.Duration(1+max(replacements, 0))
}
