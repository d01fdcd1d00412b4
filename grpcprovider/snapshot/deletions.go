package snapshot

import (
	"slices"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// A memo counts the members that are ready without naming them. They are the members that
// were known before, unless some of those have been deleted since. Requests for deletions in
// the history say which; a member that may have been deleted otherwise is uncertain, and never
// counts as deleted.

// noteDeletions collects the machines that were deleted by requests that the memo contains:
// those in the run's history up to the memo's event, and those that this process has sent,
// also to an earlier run. The group applies every such request, so the memo counts none of
// these machines.
func (p *replayInput) noteDeletions(past, sent []signal, event int64) {
	p.deletions = map[string]bool{}
	note := func(s signal) {
		if s.name != api.SignalDeleteNodes || p.cancelled[s.req.RequestID] || !p.isValid(s) {
			return
		}
		for _, n := range s.req.Nodes {
			p.deletions[n] = true
		}
	}
	later := map[string]bool{}
	for _, s := range p.unapplied {
		later[s.req.RequestID] = true
	}
	for _, s := range past {
		if s.event <= event {
			note(s)
		}
	}
	for _, s := range sent {
		if !later[s.req.RequestID] {
			note(s)
		}
	}
}

// wasDeleted reports whether a request for a deletion named a member by one of its own ids. Ids
// of the machine that it replaces do not count.
func (p replayInput) wasDeleted(m api.GroupMember) bool {
	return slices.ContainsFunc([]string{m.ID, m.Name, m.Instance, m.ProviderID}, func(n string) bool { return n != "" && p.deletions[n] })
}

// previousState is the last known state as it was when the memo was written: without the
// members of requests that are not applied yet, and with deleted machines as deleting.
func (p replayInput) previousState() *groupState {
	if p.previous == nil || p.facts == nil {
		return nil
	}
	v := p.previous.clone()
	v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m api.GroupMember) bool {
		return slices.ContainsFunc(p.unapplied, func(s signal) bool { return scaling.IsOfRequest(*p.facts, m.Instance, s.request().RequestID) })
	})
	for n := range p.deletions {
		if i := v.Find(n); i >= 0 && v.Members[i].Counted() {
			v.Members[i].Phase = api.MemberDeleting
		}
	}
	v.uncertain = slices.DeleteFunc(slices.Clone(v.uncertain), p.wasDeleted)
	return v
}

// inputLeft is the input of the run without the members that were deleted since.
func (p replayInput) inputLeft() *api.GroupInput {
	if p.input == nil || p.input.State == nil || len(p.deletions) == 0 {
		return p.input
	}
	in, state := *p.input, *p.input.State
	var left []api.GoneInstance
	state.Members = slices.DeleteFunc(slices.Clone(state.Members), func(m *api.Member) bool {
		leaves := p.wasDeleted(m.GroupMember)
		if leaves {
			left = append(left, scaling.NamesOf(m.GroupMember))
		}
		return leaves
	})
	state.Gone = mergeRemoved(state.Gone, left)
	in.State = &state
	return &in
}

// isUncertain reports whether a node was a member and may have left.
func (v *groupState) isUncertain(id, name string) bool {
	return slices.ContainsFunc(v.uncertain, func(m api.GroupMember) bool {
		own := ids(m)
		if id != "" && slices.Contains(own, id) {
			return true
		}
		return name != "" && (name == m.Name || slices.Contains(own, name)) && (id == "" || m.ProviderID == "" || id == m.ProviderID)
	})
}
