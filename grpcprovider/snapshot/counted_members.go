package snapshot

import (
	"slices"

	"github.com/ichor-project/ichor/workflows/api"
)

// addKnownNames gives the members that a memo only counts (GroupMemo.More) the ids that the
// autoscaler knows. They are usually members that failed when a large scale-up exceeded a quota.
// Their ids are certain only if no more such members were known before than are missing. Otherwise,
// and after a restart of the provider, they stay unnamed until the group answers.
func (v *groupState) addKnownNames(p replayInput) {
	before := p.previousState()
	if p.memo == nil || p.memo.More == 0 || before == nil {
		return
	}
	taken := map[string]bool{}
	var unnamed []int
	for i, m := range v.Members {
		for _, id := range ids(m) {
			taken[id] = true
		}
		if isUnnamed(m) {
			unnamed = append(unnamed, i)
		}
	}
	var known []api.GroupMember
	for _, m := range before.Members {
		free := m.Instance != "" && !slices.ContainsFunc(ids(m), func(id string) bool { return taken[id] })
		if m.Counted() && !isUnnamed(m) && m.Phase != api.MemberReady && free {
			known = append(known, m)
		}
	}
	if len(known) > len(unnamed) || len(unnamed) > p.memo.More {
		return
	}
	for i, m := range known {
		v.Members[unnamed[i]] = m
		v.Gone = slices.DeleteFunc(slices.Clone(v.Gone), func(g api.GoneInstance) bool { return g.Instance == m.Instance })
		v.uncertain = slices.DeleteFunc(slices.Clone(v.uncertain), func(d api.GroupMember) bool { return d.Instance == m.Instance })
	}
}
