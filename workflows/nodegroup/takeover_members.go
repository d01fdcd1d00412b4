package nodegroup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// inheritMembers makes the adopted machines what they were, and adds the members that had no machine yet.
func (t takeover) inheritMembers(now time.Time) {
	for _, m := range t.state.Members {
		if i := slices.IndexFunc(t.former.began.Members, func(was *api.Member) bool { return was.ID == m.ID && was.CloudID != "" }); i >= 0 {
			m.MadeOf = t.former.began.Members[i].MadeOf
		} else {
			t.tasks.startMemberTask(t.tasks.workCtx, m.ID, t.finishCreate)
		}
	}
	for _, o := range t.former.memo.Others {
		if o.Phase == api.MemberDraining || o.Phase == api.MemberDeleting {
			t.continueRemoval(now, o)
		}
	}
	for _, name := range t.former.outOfEtcd() { // the memo may be older than that
		if m := t.member(t.memberID(name)); m != nil && m.Counted() {
			t.removeMember(now, m, plan.ForCommand, false)
		}
	}
	for _, p := range slices.Backward(t.former.replacements()) {
		t.continueReplacement(now, p)
	}
	t.inheritReadiness(now)
	if t.in.Role == cluster.RoleWorker { // the first control planes follow from the record
		t.in.Target, t.lostTarget = 0, false
		t.addMissing(now)
	}
}

// inheritReadiness lets as many members count as having been ready as the memo does, so that one whose node is down is repaired. The memo
// names the others that have a machine, unless their create had no answer: those are the youngest, and come last.
func (t takeover) inheritReadiness(now time.Time) {
	memo := t.former.memo
	left := memo.Ready
	for _, m := range t.state.Members {
		if left > 0 && !m.Surge && !m.Leaving() && !slices.ContainsFunc(memo.Others, func(o api.MemoInstance) bool { return o.ID == m.ID }) {
			t.joins.handleNodeReady(now, m)
			left--
		}
	}
}

// addMissing adds members up to the former target, with the ids by which the autoscaler knows them. One that had failed stays so.
func (t takeover) addMissing(now time.Time) {
	all := t.former.withoutMachine()
	for n := t.former.memo.Target - t.targetSize(); n > 0 && !t.state.Ending; n-- {
		var was api.MemoInstance
		if n <= len(all) {
			was = all[len(all)-n]
		}
		m := t.addMember(now, api.GroupMember{Instance: was.Instance, Accepted: now})
		if t.state.Settled || t.in.Standalone != nil {
			m.Origin = t.former.originOf(t.in, was.Instance)
		}
		if was.Phase == api.MemberFailed && m.Origin != "" {
			m.Failure = &api.Failure{Kind: was.Kind, Reason: was.Reason, Message: was.Message}
			t.setPhase(now, m.ID, api.MemberFailed, was.Message)
		}
	}
}

// finishCreate looks for a machine as after a create without an answer. That does what the cloud needs after a create, such as admitting
// the machine to the endpoint. A failure is noted, and no reason to replace the machine.
func (t takeover) finishCreate(ctx workflow.Context, id string) error {
	_, _ = t.creator.ensureMachine(&runbook.Caller{CloudContext: t.CloudContext}, id, "")(ctx, false)
	return nil
}

// continueRemoval takes a member out of the target again. If its machine is gone, its Node object may be left.
func (t takeover) continueRemoval(now time.Time, o api.MemoInstance) {
	if m := t.member(o.ID); m != nil {
		if o.Phase == api.MemberDraining {
			m.Node, m.Phase = true, api.MemberJoined
		}
		if o.Phase == api.MemberDraining && t.asksConsent {
			t.removeUnlessVolumes(now, m, plan.ForScaleDown, true, api.Removal{})
		} else {
			t.removeMember(now, m, plan.ForScaleDown, m.Node)
		}
	} else if o.ProviderID != "" {
		t.state.Members = append(t.state.Members, &api.Member{
			Slot: t.freeSlot(), Found: true, Node: true,
			GroupMember: api.GroupMember{MemberStatus: api.MemberStatus{
				ID: o.ID, Name: cluster.MachineName(t.in.Cluster.Name, t.in.Group, o.ID), Group: t.in.Group, Role: t.in.Role,
				Phase: api.MemberDeleting, Since: now, ProviderID: o.ProviderID,
			}},
		})
	}
}

// replacement says by their names or ids that a machine was to take the place of another. With keeps the old one stays until the end of
// a restoration.
type replacement struct {
	old, by string
	keeps   bool
}

// replacements returns those that the former run has carried over or granted, oldest first.
func (f *formerRun) replacements() (out []replacement) {
	for _, m := range f.began.Members {
		if m.For != "" {
			kept := slices.ContainsFunc(f.began.Members, func(o *api.Member) bool { return o.ID == m.For && o.Kept })
			out = append(out, replacement{old: m.For, by: m.ID, keeps: kept})
		}
	}
	for _, m := range f.messages {
		replace, _ := runbook.FormerValue[temporalact.ReplaceInput](m.Payload)
		join, _ := runbook.FormerValue[temporalact.JoinInput](m.Payload)
		if result, _ := runbook.FormerValue[temporalact.ReplaceResult](m.Result); result.By != "" {
			out = append(out, replacement{old: cmp.Or(replace.Machine, join.Key), by: result.By, keeps: replace.Keep})
		}
	}
	return out
}

// outOfEtcd returns the control planes whose deletion the former run has granted.
func (f *formerRun) outOfEtcd() (names []string) {
	for _, m := range f.messages {
		replace, _ := runbook.FormerValue[temporalact.ReplaceInput](m.Payload)
		if len(m.Result) > 0 && (m.Name == api.UpdateLeave || m.Name == api.UpdateReplace && replace.Out && !replace.Keep) {
			names = append(names, replace.Machine) // both have this field
		}
	}
	return names
}

// continueReplacement connects the two members again, so that a repeated request adds no third one. A worker node whose replacement has
// no machine yet waits for that request.
func (t takeover) continueReplacement(now time.Time, p replacement) {
	id, by := strings.TrimPrefix(t.memberID(p.old), cluster.MachineName(t.in.Cluster.Name, t.in.Group, "")), t.memberByName(p.by)
	old := t.member(id)
	stays := old != nil && old.Counted()
	if name := cluster.MachineName(t.in.Cluster.Name, t.in.Group, id); old == nil && !t.wasDeleted(p.old) {
		t.state.Gone = append(t.state.Gone, api.GoneInstance{ID: id, Name: name}) // its operation asks again
	}
	switch {
	case t.replacementOf(id) != nil || by != nil && !by.Counted():
	case t.in.Role == cluster.RoleWorker:
		if stays && by != nil {
			by.Surge, by.For = true, id
		}
	default:
		if stays && p.keeps {
			old.Kept = true
		}
		if by != nil {
			by.For = id
		} else if t.targetSize() < t.former.memo.Target {
			t.replacer.addControlPlaneFor(now, id, p.old)
		}
	}
}

// withoutMachine returns the members that the memo shows without a machine. Some of the wanted ones may have got one, so they come first.
func (f *formerRun) withoutMachine() (out []api.MemoInstance) {
	for _, wanted := range f.memo.Wanted {
		for n := wanted.From; n <= wanted.To; n++ {
			out = append(out, api.MemoInstance{Instance: fmt.Sprintf("%s-%d", wanted.Prefix, n)})
		}
	}
	for _, o := range f.memo.Others {
		if o.ProviderID == "" && o.Phase != api.MemberDraining && o.Phase != api.MemberDeleting {
			out = append(out, o)
		}
	}
	return out
}

// originOf returns who has asked for the member with a placeholder id.
func (f *formerRun) originOf(in api.GroupInput, instance string) api.Origin {
	carried := slices.ContainsFunc(f.began.Members, func(m *api.Member) bool { return m.Instance == instance && m.Origin == api.OriginAutoscaler })
	if carried || slices.ContainsFunc(f.messages, func(m temporalact.FormerMessage) bool {
		req, _ := runbook.FormerValue[api.ScaleRequest](m.Payload)
		return req.Origin == api.OriginAutoscaler && strings.HasPrefix(instance, api.PlaceholderPrefix(in.Cluster.Name, in.Group, req.RequestID)+"-")
	}) {
		return api.OriginAutoscaler
	}
	return api.OriginPerson
}
