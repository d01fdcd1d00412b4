package snapshot

import (
	"slices"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// maxRemoved limits the deleted machines that are kept of a group. The group keeps fewer.
const maxRemoved = 1000

// noteRemoved remembers the machines that were shown before and are not members any more, so
// that a repeated request to delete one succeeds, however the group is read next.
func (e *entry) noteRemoved(before *groupState) {
	next := slices.Clone(e.observed.state.Gone)
	if before != nil && !sameMembers(before, e.acked) {
		there := make(map[string]bool, 3*len(e.acked.Members))
		for _, m := range e.acked.Members {
			for _, id := range ids(m) {
				there[id] = true
			}
		}
		for _, m := range before.Members {
			if !isUnnamed(m) && slices.ContainsFunc(ids(m), func(id string) bool { return !there[id] }) {
				next = append(next, scaling.NamesOf(m))
			}
		}
	}
	e.removed = mergeRemoved(e.removed, next)
	e.shareRemoved()
}

// shareRemoved gives both states of an entry the list of removed machines, which is never
// changed in place.
func (e *entry) shareRemoved() {
	e.all.Gone, e.acked.Gone = e.removed, e.removed
}

// mergeRemoved returns old with the machines of more that it lacks, at most the newest
// maxRemoved. A machine with further ids is added again.
func mergeRemoved(old, more []api.GoneInstance) []api.GoneInstance {
	if len(more) == 0 {
		return old
	}
	type names struct{ id, name, instance, providerID string }
	of := func(g api.GoneInstance) names { return names{g.ID, g.Name, g.Instance, g.ProviderID} }
	have := make(map[names]bool, len(old))
	for _, g := range old {
		have[of(g)] = true
	}
	out := old[:len(old):len(old)]
	for _, g := range more {
		if n := of(g); !have[n] {
			have[n] = true
			out = append(out, g)
		}
	}
	if len(out) == len(old) {
		return old
	}
	return out[max(0, len(out)-maxRemoved):]
}

// wasMember reports whether a machine was deleted lately, or replaced by one whose node is
// ready. A name matches unless the machine is known to have had another provider ID.
func (v *groupState) wasMember(id, name string) bool {
	if v.removedIDs == nil {
		v.removedIDs = map[string]bool{}
		v.removedNames = map[string]bool{}
		for _, g := range v.Gone {
			for _, k := range append([]string{g.ID, g.Name, g.Instance, g.ProviderID}, g.Aliases...) {
				v.removedIDs[k] = k != ""
			}
			if g.ProviderID == "" && g.Name != "" {
				v.removedNames[g.Name] = true
			}
		}
		for _, m := range v.Members {
			for _, k := range m.Aliases {
				v.removedIDs[k] = k != ""
			}
		}
	}
	return id != "" && (v.removedIDs[id] || v.removedNames[name]) || id == "" && v.removedIDs[name]
}
