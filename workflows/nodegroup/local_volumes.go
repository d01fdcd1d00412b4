package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A member leaves the target at once, and its node is checked for local volumes before it is cordoned and after it is drained. If it has
// some, the removal is taken back.

// removeUnlessVolumes is removeMember with the check, if local volumes bind the reason. Its node may have joined unseen.
// Control planes are checked by the workflow that removes them from etcd.
func (g *group) removeUnlessVolumes(now time.Time, m *api.Member, reason plan.DisruptionReason, drain bool, how api.Removal) {
	if how.WasReady = m.Phase == api.MemberReady; g.in.Role == cluster.RoleWorker {
		m.PendingVolumeCheck = &how
		if catalog.Of(g.in.Cloud).Resets {
			m.PendingResetCheck = &how
		}
	}
	g.removeMember(now, m, reason, drain)
}

// volumeCheck returns the check that a member has to pass; nil for none.
func (r *remover) volumeCheck(m *api.Member) *activities.VolumeCheck {
	if m.PendingVolumeCheck == nil {
		return nil
	}
	return &activities.VolumeCheck{
		Group: r.in.Group, Drain: m.DrainWith, Lose: m.Lose, Command: r.removalCommand(m), Address: m.Address,
		Joined: m.PendingVolumeCheck.WasReady || m.Discovered || m.Adopted, Autoscaler: m.PendingVolumeCheck.Autoscaler, Survivor: m.Survivor,
		Named: m.Reason.IsByHand() && !m.PendingVolumeCheck.Any,
	}
}

// removalCommand returns the command that removes a member as its request does.
func (r *remover) removalCommand(m *api.Member) remedy.Remedy {
	if m.PendingVolumeCheck.Successor != "" || r.isVacated(m) {
		return temporalact.ReplaceInput{Ref: r.in.Cluster, Group: r.in.Group, Machine: m.ID, Reason: m.Reason}.Command(m.Name)
	}
	return remedy.RemoveDead(r.in.Cluster.Name, r.in.Group, m.ID)
}

// uncheckedAdvice follows the error of a removal that waits for nothing but the check.
func (r *remover) uncheckedAdvice(m *api.Member) string {
	if m.PendingVolumeCheck == nil || m.Drain || !m.Reason.IsByHand() {
		return ""
	}
	return "; to delete it without a check for local volumes: " + string(remedy.Losing(r.removalCommand(m), live.UnknownVolumes))
}

// resetCheck returns the check that a member of a pool has to pass; nil for none.
func resetCheck(m *api.Member) *activities.VolumeCheck {
	if m.PendingResetCheck == nil {
		return nil
	}
	return &activities.VolumeCheck{Autoscaler: m.PendingResetCheck.Autoscaler}
}

// awaitsCheck reports whether a member may not be deleted after this error of its cordon. Silence does not prove that its disk is empty.
func awaitsCheck(m *api.Member, err error) bool {
	return hasVolumes(m, err) || m.PendingVolumeCheck != nil && !slices.Contains(m.Lose, live.UnknownVolumes)
}

func hasVolumes(m *api.Member, err error) bool {
	if cmp.Or(m.PendingVolumeCheck, m.PendingResetCheck) != nil && runbook.ReasonOf(err) == fault.ResetRefused {
		return true
	}
	return m.PendingVolumeCheck != nil && runbook.ReasonOf(err) == fault.LocalVolumes
}

// sparedFor is how long a member shows that its removal was taken back. Those that wait for the removal read it within seconds.
const sparedFor = 10 * time.Minute

// forgetSpared ends that, since the volumes may be gone by now.
func (g *group) forgetSpared(now time.Time) {
	for _, m := range g.state.Members {
		if now.Sub(m.Since) > sparedFor {
			m.KeptForVolumes = ""
		}
	}
}

// takeBack returns a member to the target. Its successor goes instead, or any member without volumes if a size was requested.
// The last ready node does not go for one that is not ready.
func (g *group) takeBack(now time.Time, m *api.Member, why string) {
	how, settings, reason := *cmp.Or(m.PendingVolumeCheck, m.PendingResetCheck), m.DrainWith, cmp.Or(m.Reason, plan.ForScaleDown)
	lose := m.Lose
	m.Reason, m.PendingResetCheck, m.Lose = "", nil, nil
	m.KeptForVolumes, m.PendingVolumeCheck, m.Drain, m.DrainWith, m.Replacement, m.Surge, m.For = why, nil, false, nil, "", false, ""
	phase := api.MemberReady
	if !how.WasReady {
		phase, m.Adopted = api.MemberBooting, true // so that it has no deadline
	}
	note := ""
	if !m.NotReady.IsZero() {
		note = nodeNotReady
	}
	g.setPhase(now, m.ID, phase, note)
	g.fullReportDue = true
	var other *api.Member
	if s := g.member(how.Successor); s != nil && s.Counted() {
		m.Instance, m.Aliases = s.Instance, slices.DeleteFunc(s.Aliases, func(id string) bool { return id == m.ProviderID })
		s.Instance, s.Aliases, other = "", nil, s
	} else if how.Any {
		ready := slices.DeleteFunc(g.scalingState().RemovalCandidates(), func(c plan.RemovalCandidate) bool { return !c.Ready })
		last := !m.NotReady.IsZero() && len(ready) == 1
		rest := g.scalingState().RemovalCandidates()
		for i, c := range rest {
			rest[i].Stays = g.member(c.ID).KeptForVolumes != "" || last && c.Ready
		}
		for _, id := range plan.MembersToRemove(rest, 1) {
			other = g.member(id)
		}
	}
	if other != nil {
		why += "; " + other.Name + " is deleted instead"
		if other.DrainWith = settings; other.ID != how.Successor { // nobody has given up the volumes of a new machine
			other.Lose = lose
		}
		g.removeUnlessVolumes(now, other, reason, true, api.Removal{Any: how.Any})
	}
	g.applyOnce(now, api.OpKeepNode, "", func() (string, error) { return why, nil })
}
