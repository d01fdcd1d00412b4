package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// reporter tells the workflow that provisions the cluster how far the members are.
type reporter struct {
	*group
	// reported is what that workflow was told last, by member id.
	reported   map[string]api.MemberStatus
	reportedAt time.Time
	// reportedWaits are the causes that it was told last.
	reportedWaits []api.Wait
	// reportTimerRuns says that a timer for the next report runs.
	reportTimerRuns bool
}

// sparing reports whether the reports are kept short and few, since two histories store each: a group of worker nodes names the
// members that have left instead of all that stay, and collects the changes of leases.
func (p *reporter) sparing() bool {
	return p.in.Role == cluster.RoleWorker && !p.state.Ending
}

// isUrgent reports whether changes are sent without waiting for more.
func (p *reporter) isUrgent() bool {
	if p.fullReportDue || p.forgot || p.state.Failure != nil {
		return true
	}
	return p.samePhase() && (!p.sparing() || p.findMember(func(m *api.Member) bool { return m.Lease != nil }) == nil)
}

// takeLeft returns the ids of reported members that are deleted or being deleted, and forgets that they were reported.
func (p *reporter) takeLeft() (ids []string) {
	for _, id := range workflow.DeterministicKeys(p.reported) {
		if m := p.member(id); m == nil || m.Leaving() {
			ids = append(ids, id)
			delete(p.reported, id)
		}
	}
	return ids
}

// report sends the changes since the last report to the workflow that provisions or
// upgrades the cluster. If none runs, it sends nothing until one attaches. Changes are
// collected for two polls, unless they are urgent.
func (p *reporter) report(ctx workflow.Context) {
	if p.state.Detached && p.state.Settled || p.adopting {
		p.updateDetails(ctx)
		return
	}
	if p.forgot && !p.sparing() {
		p.fullReportDue = true
	}
	r := p.nextReport()
	if len(r.Members) == 0 && !p.fullReportDue && !p.forgot && slices.Equal(r.Waits, p.reportedWaits) {
		p.updateDetails(ctx) // machines that leave are in no report
		return
	}
	pause := 2 * p.Timing().Poll
	if wait := pause - workflow.Now(ctx).Sub(p.reportedAt); wait > 0 && !p.isUrgent() {
		collect(ctx, p.group, &p.reportTimerRuns, wait, "report")
		return
	}
	for _, m := range r.Members {
		p.reported[m.ID] = m
	}
	if p.forgot && !r.Full {
		r.Left = p.takeLeft()
	}
	p.fullReportDue, p.forgot, p.reportedAt, p.reportedWaits = false, false, workflow.Now(ctx), r.Waits
	p.updateDetails(ctx)
	p.sendReport(ctx, r)
}

// nextReport has the members that have changed since the last report, or all if a full one is due.
func (p *reporter) nextReport() api.GroupReport {
	r := api.GroupReport{Cluster: p.in.Cluster, Group: p.in.Group, Target: p.state.Target, Full: p.fullReportDue, Failure: p.state.Failure, Blocked: p.Blocked}
	r.Restarted, r.SurgeFor, r.Waits = p.lostTarget, map[string]string{}, p.waits.Causes()
	if pause := p.state.Paused; pause != nil && !pause.Removal { // that one holds up no change that wants the group
		r.Paused = scaling.ReasonOrNone(pause.Reason)
	}
	for _, m := range p.state.Members {
		if (p.fullReportDue || !api.Equal(p.reported[m.ID], m.MemberStatus)) && !m.Leaving() {
			r.Members = append(r.Members, m.MemberStatus)
		}
		if m.CreatedWith != "" && m.Leaving() && m.Phase != api.MemberGone {
			r.FormerLeaving = append(r.FormerLeaving, api.MemberStatus{ID: m.ID, Name: m.Name})
		}
		if m.Role == cluster.RoleControlPlane && m.Leaving() && m.Phase != api.MemberGone {
			r.Deleting = append(r.Deleting, api.MemberStatus{ID: m.ID, Name: m.Name, Note: m.Note})
		}
		if m.Surge {
			r.SurgeFor[m.ID] = m.For
		}
	}
	return r
}

// updateDetails shows the members on the workflow's page in the Temporal UI.
func (p *reporter) updateDetails(ctx workflow.Context) {
	var all []api.MemberStatus
	for _, m := range p.state.Members {
		all = append(all, m.MemberStatus)
	}
	title := "Group " + p.in.Group + " of cluster " + p.in.Cluster.Name
	runbook.ShowPage(ctx, runbook.GroupPage(p.in.Cluster, title, shownState(p.state, workflow.Now(ctx)), p.Blocked, all))
}

// shownState leaves out a back-off that is over. The group keeps it until a machine joins, to count its failures.
func shownState(s api.GroupState, now time.Time) api.GroupState {
	if s.Backoff != nil && !now.Before(s.Backoff.Until) {
		s.Backoff = nil
	}
	return s
}

// sendReport signals the cluster's lifecycle workflow. If none runs, it records that and
// returns.
func (p *reporter) sendReport(ctx workflow.Context, r api.GroupReport) {
	if p.in.Standalone != nil {
		return
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	err := workflow.SignalExternalWorkflow(detached, cluster.LifecycleID(p.in.Cluster.Name), "", api.SignalReport, r).Get(detached, nil)
	p.state.Detached = runbook.IsNotRunning(err)
}
