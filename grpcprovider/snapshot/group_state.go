package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// groupState is the known state of a group. Its slices are replaced, and not changed, once it is built.
type groupState struct {
	scaling.State
	// uncertain are former members that may still be there: the memo counts the ready
	// members without naming them, and enough others were found.
	uncertain []api.GroupMember
	// removedIDs and removedNames are built by wasMember.
	removedIDs, removedNames map[string]bool
}

// clone returns a copy to which signals can be applied.
func (v *groupState) clone() *groupState { return &groupState{State: v.State, uncertain: v.uncertain} }

// signal is one request as it stands in history, or as this process sends it.
type signal struct {
	name  string
	event int64
	at    time.Time
	req   api.ScaleRequest
}

// request is the signal for the state machine. The id that the group gives a signal without one is not known here.
func (s signal) request() scaling.Request {
	r := scaling.Request{ScaleRequest: s.req, Op: s.name, Now: s.at}
	r.RequestID = cmp.Or(r.RequestID, fmt.Sprintf("event-%d", s.event))
	return r
}

// predicted are the signals whose effect the provider predicts, in the group's order. A target is left to the group: it removes the
// nodes that are not ready, which a memo does not tell.
var predicted = append(slices.DeleteFunc(slices.Clone(scaling.Ops), func(op string) bool { return op == api.SignalSetTarget }), api.SignalEnd)

// apply predicts the effect of signals that the group applies in one workflow task, in this order.
func (v *groupState) apply(signals ...signal) {
	known := len(v.Members)
	for _, s := range signals {
		switch {
		case s.name == api.SignalEnd:
			v.Ending = v.Ending || scaling.ValidateEnd(v.Facts, s.req.Cluster) == ""
		case slices.Contains(predicted, s.name):
			v.applyRequest(s.request())
		}
	}
	// As the group does after all signals, fail the newest members for which max has no room.
	excess := v.Target() - v.Facts.Max
	for _, m := range v.Members[:known] {
		if m.Counted() && m.Failure != nil && m.Failure.Reason == fault.BeyondMax {
			excess--
		}
	}
	for i := len(v.Members) - 1; i >= known && excess > 0; i-- {
		if m := &v.Members[i]; m.Counted() {
			m.Phase, m.Failure = api.MemberFailed, scaling.BeyondMax(v.Facts.Max)
			excess--
		}
	}
}

// applyRequest shows removed members as deleting until the group reports that they are gone: the autoscaler would treat an instance
// that disappears at once as one that never existed. Those of a decrease are not shown, as it has asked.
func (v *groupState) applyRequest(r scaling.Request) {
	isCancelled := func(m api.GroupMember) bool { return scaling.IsOfRequest(v.Facts, m.Instance, r.Cancel) }
	if r.Op == api.SignalCancelRequest && scaling.IndexOf(v.Results, r.Cancel) < 0 && slices.ContainsFunc(v.Members, isCancelled) {
		// The group has more results than the provider knows.
		v.Results = scaling.WithResult(v.Results, api.ScaleResult{RequestID: r.Cancel, Op: api.SignalIncreaseSize, Accepted: true})
	}
	next, effect := scaling.Apply(v.State, r)
	if v.State = next; r.Op == api.SignalDecreaseTargetSize {
		for _, i := range effect.Removed {
			v.Members[i].Phase = api.MemberGone
		}
	}
}

// member finds a member by id and, failing that, by name. A name does not find a member whose provider ID is another one.
func (v *groupState) member(id, name string) (int, bool) {
	if i := v.Find(id); i >= 0 && slices.Contains(ids(v.Members[i]), id) {
		return i, true
	}
	i := v.Find(name)
	return i, i >= 0 && (id == name || id == "" || v.Members[i].ProviderID == "")
}

// membership is what is known of a node or instance that a caller names.
type membership int

const (
	notMember       membership = iota // no member of the group
	knownMember                       // a member
	unnamedMember                     // a member whose machine is not known, see isUnnamed
	uncertainMember                   // a member until lately, and perhaps still
	formerMember                      // deleted, or replaced by a machine whose node is ready
)

// find looks for a member by id and name; the index is valid for known and unnamed ones.
func (v *groupState) find(id, name string) (int, membership) {
	i, ok := v.member(id, name)
	switch {
	case ok && isUnnamed(v.Members[i]):
		return i, unnamedMember
	case ok:
		return i, knownMember
	case v.isUncertain(id, name):
		return 0, uncertainMember
	case v.wasMember(id, name):
		return 0, formerMember
	}
	return 0, notMember
}

// ids are all ids of a member.
func ids(m api.GroupMember) []string {
	out := make([]string, 0, 3+len(m.Aliases))
	for _, id := range [...]string{m.ProviderID, m.Instance, m.ID} {
		if id != "" {
			out = append(out, id)
		}
	}
	return append(out, m.Aliases...)
}

// isUnnamed reports whether only the number of a member is known, from the memo, and not its
// machine.
func isUnnamed(m api.GroupMember) bool { return m.ID == "" && m.Phase == api.MemberReady }

// newGroupState leaves out the machines that an upgrade adds to replace others. The autoscaler is not told of one before that is done:
// it would count one node too many.
func newGroupState(s scaling.State) *groupState {
	s.Members = slices.DeleteFunc(slices.Clone(s.Members), func(m api.GroupMember) bool { return m.Surge && !m.Leaving() })
	return &groupState{State: s}
}
