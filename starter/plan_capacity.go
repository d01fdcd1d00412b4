package starter

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/plan"
)

// capacityWarnings warns if node groups are replaced by new ones that start with fewer machines, as when a group is renamed.
// sizes has the number of machines of each group; a group that is missing there has at least its min.
func capacityWarnings(was, want cluster.Spec, sizes map[string]int) []plan.Refusal {
	size := func(g cluster.NodeGroup, otherwise int) int {
		if n, known := sizes[g.Name]; known {
			return n
		}
		return otherwise
	}
	removed, added, first := 0, 0, ""
	for _, g := range plan.RemovedGroups(was, want) {
		removed += size(g, g.Min)
	}
	for _, g := range slices.Backward(plan.RemovedGroups(want, was)) {
		added, first = added+size(g, g.InitialCount()), g.Name // it has a size if its removal is reverted
	}
	if first == "" || added >= removed {
		return nil
	}
	return []plan.Refusal{{Field: "spec.nodeGroups[" + first + "].count", Reason: fmt.Sprintf(
		"new node groups start with %s, but the removed ones have %d, so their pods may not fit and stay Pending; raise count to keep the capacity",
		phrase.Count(added, "machine"), removed)}}
}
