package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A reinstallation in place is a replacement whose surge member waits for the machine of the old one. The old one counts towards the target until it
// is drained, and the new one from then on, so the size of the group never changes, and no drain uses up the time of the new one.

// awaitsMachine reports whether a member waits until another one has given its machine back.
func (l *memberList) awaitsMachine(m *api.Member) bool {
	return m.Reinstalls() && l.member(m.Retakes) != nil
}

// retakerOf returns the member that gets the machine of one with a name or id, unless its node is ready already.
func (l *memberList) retakerOf(name string) *api.Member {
	return l.findMember(func(m *api.Member) bool {
		return m.Reinstalls() && (m.Retakes == l.memberID(name) ||
			slices.ContainsFunc(l.state.Gone, func(g api.GoneInstance) bool { return g.ID == m.Retakes && g.Name == name }))
	})
}

// mayReinstall returns why a member cannot be reinstalled now: the last reinstallation has not led to a ready node.
func (g *group) mayReinstall(m *api.Member) error {
	other := g.findMember(func(o *api.Member) bool { return o != m && o.Reinstalls() })
	switch {
	case other == nil:
		return nil
	case other.Phase == api.MemberFailed:
		return runbook.Fail(fault.Unsafe, "%s stays, since the reinstallation of another node has failed: %s; fix the cause, then retry: %s",
			m.Name, other.Note, remedy.ResumeGroup(g.in.Cluster.Name, g.in.Group))
	}
	return runbook.Fail(fault.Conflict, "%s stays while another node of group %s is being reinstalled; see: %s",
		m.Name, g.in.Group, remedy.Group(g.in.Cluster.Name, g.in.Group))
}

// isVacated reports whether a member that still counts has to be drained for its reinstallation.
func (l *memberList) isVacated(m *api.Member) bool {
	s := l.replacementOf(m.ID)
	return s != nil && s.Surge && s.Retakes == m.ID && m.Counted()
}

// vacate drains a member, and then lets its successor take its place. It retries as deleteUntilGone does. If a check refuses, the member stays.
func (r *run) vacate(ctx workflow.Context, id string) error {
	m := r.member(id)
	for failures := 1; r.isVacated(m) && r.state.Paused == nil; failures++ {
		s := r.replacementOf(id)
		reason := replacementReason(s)
		m.Drain, m.DrainWith, m.PendingVolumeCheck, m.PendingResetCheck = true, s.ReplacesWith, &api.Removal{}, &api.Removal{}
		m.Lose = s.Lose
		r.leavesFor(m, reason)
		err := r.remover.drainAhead(ctx, m)
		if m.Leaving() {
			return nil // another request removes it, with settings of its own
		}
		m.Drain, m.DrainWith, m.PendingVolumeCheck, m.PendingResetCheck, m.Reason, m.Lose = false, nil, nil, nil, "", nil
		now, seen := workflow.Now(ctx), r.Resumed
		switch {
		case ctx.Err() != nil || !r.isVacated(m):
			return nil //nolint:nilerr // the next run drains it again, if that is still wanted
		case err == nil:
			r.replacer.finishReplacement(now, s)
			m.Replacement, s.Origin, s.Accepted = "", api.OriginPerson, now // it has no node yet, and is retried after a failure
			return nil
		case runbook.KindOf(err) == fault.Unsafe:
			m.KeptForVolumes, m.Since, r.fullReportDue = runbook.MessageOf(err), now, true
			r.forgetMember(s)
			return nil
		}
		r.setPhase(now, s.ID, s.Phase, runbook.MessageOf(err))
		if _, err := runbook.Await(ctx, r.retryDelay(failures), "try again to drain "+m.Name, func() bool {
			return r.Resumed > seen || m.Leaving() || replacementReason(s) != reason
		}); err != nil {
			return err
		}
		if r.Resumed > seen {
			failures = 0 // ichor resume reaches the change after its groups
		}
	}
	return nil
}

// passOn gives a reinstallation its chance for the machine of a deleted member. One that has failed on that very machine waits for the back-off.
func (r *remover) passOn(now time.Time, gone *api.Member) {
	switch s := r.findMember(func(m *api.Member) bool { return m.Reinstalls() && m.CloudID == "" }); {
	case s == nil:
	case s.Retakes == gone.ID:
		s.Accepted = now // its time does not include the reset
	case s.Phase == api.MemberFailed && gone.Reason != plan.ForFailure:
		(&growthLimits{r.group}).retry(now, s)
	}
}

// drainAhead cordons and drains a node with the checks of its removal, which repeats them.
func (r *remover) drainAhead(ctx workflow.Context, m *api.Member) error {
	if _, err := r.cordon(ctx, m); err != nil {
		return err
	}
	if err := r.drainNode(ctx, m); err != nil {
		return err
	}
	return r.removalOf(m).AdmitDeletion(ctx)
}
