package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// fromMemo rebuilds a group from its memo. The memo counts ready members without naming
// them. They are taken from the previous state, the cloud's list of machines and the input
// of the run, in this order; the rest stay unnamed. prev and in may be nil.
func fromMemo(facts api.GroupFacts, memo api.GroupMemo, prev *groupState, machines []cloud.Machine, in *api.GroupInput) *groupState {
	v := &groupState{State: scaling.State{Facts: facts, Generation: memo.Generation, Ending: memo.Ending, FromMemo: true}}
	if memo.Paused {
		v.Paused = &api.PauseStatus{}
	}
	r := memberBuilder{groupState: v, known: map[string]api.GroupMember{}, taken: map[string]bool{}}
	var before []api.GroupMember // the former members, and those that may have left since
	if prev != nil {
		if memo.Paused && prev.Paused != nil {
			v.Paused = prev.Paused
		}
		for _, m := range prev.Members {
			for _, id := range ids(m) {
				r.known[id] = m
			}
		}
		before = slices.Concat(prev.Members, prev.uncertain)
	}
	r.addNamed(memo)
	r.addCounted(memo, candidates(before, machines, in))
	switch {
	case prev != nil:
		v.Gone = mergeRemoved(prev.Gone, r.missing(before))
	case in != nil && in.State != nil:
		v.Gone = in.State.Gone
	}
	v.addCloudNames(machines)
	return v
}

// memberBuilder collects the members of a group. No id is used twice.
type memberBuilder struct {
	*groupState
	known map[string]api.GroupMember // by every id
	taken map[string]bool
}

// addNamed adds the members that the memo names.
func (r *memberBuilder) addNamed(memo api.GroupMemo) {
	for _, w := range memo.Wanted {
		for n := w.From; n <= w.To && n-w.From < scaling.MaxPerRequest; n++ {
			m := api.GroupMember{Instance: fmt.Sprintf("%s-%d", w.Prefix, n), Accepted: w.Since}
			m.Phase, m.Since = api.MemberWanted, w.Since
			r.add(m)
		}
	}
	for _, o := range memo.Others {
		m := api.GroupMember{Instance: o.Instance, Accepted: o.Since}
		m.ID, m.ProviderID, m.Phase, m.Since = o.ID, o.ProviderID, o.Phase, o.Since
		if o.Phase == api.MemberFailed {
			m.Failure = &api.Failure{Kind: o.Kind, Reason: o.Reason, Message: o.Message}
		}
		r.add(m)
	}
}

// addCounted adds the members that the memo only counts: as many candidates as the target lacks, and
// unnamed members for the rest.
func (r *memberBuilder) addCounted(memo api.GroupMemo, candidates []api.GroupMember) {
	missing, ready := memo.Target-r.Target(), memo.Ready
	for _, m := range candidates {
		if missing <= 0 {
			break
		}
		if r.isTaken(m) {
			continue
		}
		m.Phase, m.Failure = api.MemberBooting, nil
		if ready > 0 {
			m.Phase = api.MemberReady
			ready--
		}
		r.add(m)
		missing--
	}
	for n := range min(max(missing, 0), scaling.MaxPerRequest) {
		m := api.GroupMember{Instance: api.PlaceholderInstance(r.Facts.Cluster.Name, r.Facts.Group, "unnamed", n)}
		m.Phase = api.MemberReady
		r.add(m)
	}
}

// missing returns the former members that were not added. Those that were in the target become
// uncertain.
func (r *memberBuilder) missing(before []api.GroupMember) (left []api.GoneInstance) {
	for _, m := range before {
		if isUnnamed(m) || r.isTaken(m) {
			continue
		}
		left = append(left, scaling.NamesOf(m))
		if m.Counted() {
			r.uncertain = append(r.uncertain, m)
		}
	}
	return left
}

func (r *memberBuilder) isTaken(m api.GroupMember) bool {
	return slices.ContainsFunc(ids(m), func(id string) bool { return r.taken[id] })
}

// add appends a member, completed with what was known of it before.
func (r *memberBuilder) add(m api.GroupMember) {
	for _, id := range ids(m) {
		if k, ok := r.known[id]; ok {
			m.Aliases, m.Origin = k.Aliases, k.Origin
			if m.ID != "" && k.ID != "" && m.ID != k.ID {
				// A replacement has the ids, but not the machine, of the member before it.
				if k.ProviderID != "" && k.ProviderID != m.ProviderID {
					m.Aliases = append(slices.Clone(k.Aliases), k.ProviderID)
				}
			} else {
				m.ID, m.Instance, m.ProviderID = cmp.Or(m.ID, k.ID), cmp.Or(m.Instance, k.Instance), cmp.Or(m.ProviderID, k.ProviderID)
				m.Name, m.CloudID = cmp.Or(m.Name, k.Name), cmp.Or(m.CloudID, k.CloudID)
			}
			if m.Accepted.IsZero() {
				m.Accepted = k.Accepted
			}
			break
		}
	}
	m.Group, m.Role = r.Facts.Group, r.Facts.Role
	if m.Name == "" && m.ID != "" {
		m.Name = cluster.MachineName(r.Facts.Cluster.Name, r.Facts.Group, m.ID)
	}
	for _, id := range ids(m) {
		r.taken[id] = true
	}
	r.Members = append(r.Members, m)
}

// candidates returns members that may be among those that the memo only counts, the most
// likely first.
func candidates(before []api.GroupMember, machines []cloud.Machine, in *api.GroupInput) []api.GroupMember {
	var out []api.GroupMember
	listed := map[string]bool{}
	for _, m := range machines {
		listed[m.Ref.ID] = true
	}
	for _, m := range before {
		if m.Counted() && !isUnnamed(m) && m.Phase != api.MemberFailed {
			out = append(out, m)
		}
	}
	order := func(m api.GroupMember) int {
		switch {
		case m.Phase == api.MemberReady && (machines == nil || listed[m.ID]):
			return 0
		case m.Phase == api.MemberReady:
			return 1
		case scaling.ShowsMachine(m):
			return 2
		}
		return 3
	}
	slices.SortStableFunc(out, func(a, b api.GroupMember) int { return order(a) - order(b) })
	sorted := slices.Clone(machines)
	slices.SortStableFunc(sorted, func(a, b cloud.Machine) int { return a.CreatedAt.Compare(b.CreatedAt) })
	for _, m := range sorted {
		if m.State != cloud.MachineDeleting {
			out = append(out, fromMachine(m))
		}
	}
	if in != nil && in.State != nil {
		for _, m := range in.State.Members {
			if m.Phase == api.MemberReady && m.ProviderID != "" {
				out = append(out, m.GroupMember)
			}
		}
	}
	return out
}

func fromMachine(m cloud.Machine) api.GroupMember {
	var g api.GroupMember
	g.ID, g.Name, g.ProviderID, g.CloudID, g.CloudState = m.Ref.ID, m.Name, m.ProviderID, m.Ref.Cloud, m.State
	return g
}

// addCloudNames completes members with the provider IDs and names of the cloud's list. It
// removes nothing, and overwrites only generated names: a machine may have a name of its own.
func (v *groupState) addCloudNames(machines []cloud.Machine) {
	byID := map[string]cloud.Machine{}
	for _, m := range machines {
		byID[m.Ref.ID] = m
	}
	for i, m := range v.Members {
		c, ok := byID[m.ID]
		if !ok || m.ID == "" {
			continue
		}
		v.Members[i].ProviderID = cmp.Or(m.ProviderID, c.ProviderID)
		v.Members[i].CloudID = cmp.Or(m.CloudID, c.Ref.Cloud)
		if m.Name == "" || cluster.GeneratedFor(m.Name, v.Facts.Cluster.Name, m.ID) {
			v.Members[i].Name = cmp.Or(c.Name, m.Name)
		}
	}
}

// fromInput rebuilds a group without a memo from the input of its run. Such a group has not run since
// it was started.
func fromInput(in api.GroupInput) *groupState {
	state := cmp.Or(in.State, &api.GroupState{Target: in.Target})
	v := newGroupState(scaling.StateOf(scaling.FactsOf(in, nil, in.CloudContext.Timing.Provision), state))
	for i, m := range v.Members {
		if m.Instance == "" && m.Counted() {
			v.Members[i].Instance = api.PlaceholderInstance(in.Cluster.Name, in.Group, m.ID, 0)
		}
	}
	for n := range min(max(state.Target-v.Target(), 0), scaling.MaxPerRequest) {
		m := api.GroupMember{Instance: api.PlaceholderInstance(in.Cluster.Name, in.Group, "start", n)}
		m.Group, m.Role, m.Phase = in.Group, in.Role, api.MemberWanted
		v.Members = append(v.Members, m)
	}
	return v
}
