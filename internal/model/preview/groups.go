package preview

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

func groupField(name string) string {
	if name == cluster.ControlPlaneGroup {
		return "spec.controlPlane"
	}
	return "spec.nodeGroups[" + name + "]"
}

// change returns the change of a field; nil if there is none.
func (p *Preview) change(field string) *plan.FieldChange {
	if i := slices.IndexFunc(p.Changes, func(c plan.FieldChange) bool { return c.Field == field }); i >= 0 {
		return &p.Changes[i]
	}
	return nil
}

// explainGroups names the machines of removed groups, and corrects added groups that still have theirs, since their removal has not finished.
func (p *Preview) explainGroups(was, want cluster.Spec, machines map[string][]string) {
	for _, g := range plan.RemovedGroups(was, want) {
		p.change(groupField(g.Name)).Note = phrase.SomeNames(machines[g.Name])
	}
	for _, g := range plan.RemovedGroups(want, was) {
		if c, n := p.change(groupField(g.Name)), len(machines[g.Name]); n > 0 {
			c.Effect, c.Machines, c.Note = plan.EffectNow, nil, "its removal is canceled, and it keeps "+phrase.Count(n, "machine")
		}
	}
}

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
	return []plan.Refusal{{Field: groupField(first) + ".count", Reason: fmt.Sprintf(
		"new node groups start with %s, but the removed ones have %d, so their pods may not fit and stay Pending; raise count to keep the capacity",
		phrase.Count(added, "machine"), removed)}}
}
