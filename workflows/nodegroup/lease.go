package nodegroup

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// leases reserves members for workflows that work on their nodes.
type leases struct {
	*group
	tasks *tasks
}

// handleLease gives the lease of a member to a workflow, renews it, or takes it back.
func (l *leases) handleLease(ctx workflow.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	var out activities.LeaseResult
	now := workflow.Now(ctx)
	if why := scaling.OtherCluster(l.currentFacts(), in.Ref); why != nil {
		return out, refusal(why)
	}
	m := l.member(in.Machine)
	mine := m != nil && m.Lease != nil && m.Lease.Holder == in.Holder
	l.dirty = true
	switch {
	case in.Release && !mine:
		return activities.LeaseResult{Message: "not held"}, nil
	case in.Release:
		l.endLease(m, l.afterLease(ctx))
		return activities.LeaseResult{Message: "returned"}, nil
	case l.state.Ending:
		return out, l.halted()
	case m == nil:
		return out, runbook.Fail(fault.NotFound, "group %s has no member %s", l.in.Group, in.Machine)
	case m.Lease != nil && !mine:
		return out, runbook.Fail(fault.Conflict, "%s works on %s since %s (%s)", m.Lease.Holder, m.Name, m.Lease.Since.UTC().Format(time.RFC3339),
			scaling.ReasonOrNone(m.Lease.Reason))
	case m.Surge && !m.Leaving():
		return out, runbook.Fail(fault.Conflict, "%s is being added in place of %s", m.Name, m.For)
	case m.Leaving() && !mine:
		return out, runbook.Fail(fault.Conflict, "%s is being deleted", m.Name)
	}
	was := api.Lease{Since: now}
	if mine {
		was = *m.Lease
	}
	m.Lease = &api.Lease{Holder: in.Holder, Reason: in.Reason, Since: was.Since, Until: now.Add(l.trusted()), Down: was.Down}
	if in.Reason != "" {
		noteLease(l.group, m)
	}
	l.state.Generation++
	return activities.LeaseResult{Held: true, Message: "until " + m.Lease.Until.UTC().Format(time.RFC3339)}, nil
}

// endLease ends the lease of a member. The group may have ignored changes of its machine, so it compares itself with the cloud at a time.
func (l *leases) endLease(m *api.Member, compare time.Time) {
	m.Lease, l.dirty = nil, true
	l.state.Generation++
	noteLease(l.group, m)
	l.compareSoon(compare)
}

// noteLease gives a member whose node is ready the reason of its lease as its note, or none.
func noteLease(g *group, m *api.Member) {
	if m.Phase != api.MemberReady || !m.NotReady.IsZero() && g.watchesTurns {
		return
	}
	if m.Note = ""; m.Lease != nil {
		m.Note = m.Lease.Reason
	}
}

// inTurn notes whether the node of a leased member is down, and reports whether the group ignores that, since the holder may reboot it. One that
// stays down has its conditions by about the time that the operation blocks. No group repairs a leased member.
func inTurn(g *group, now time.Time, m *api.Member, down bool) bool {
	switch {
	case m.Lease == nil || !g.watchesTurns:
		return m.Lease != nil
	case !down:
		m.Lease.Down = time.Time{}
	case m.Lease.Down.IsZero():
		m.Lease.Down = now
	}
	return m.NotReady.IsZero() && !staysDown(g, now, m.Lease)
}

func staysDown(g *group, now time.Time, l *api.Lease) bool {
	return !l.Down.IsZero() && now.Sub(l.Down) >= g.Timing().Joined/2
}

// membersPerComparison is the size of a group from which returned leases cause comparisons less often, since each stores all members
// in the history: by default one a minute for 100 members, and one in five minutes for 500.
const membersPerComparison = 100

// afterLease is when a returned lease makes a comparison with the cloud due.
func (l *leases) afterLease(ctx workflow.Context) time.Time {
	now := workflow.Now(ctx)
	pause := l.Timing().Reconcile / comparisonsPerReconcile * time.Duration(len(l.state.Members)) / membersPerComparison
	if due := l.state.LastCompared.Add(pause); due.After(now) {
		return due
	}
	return now
}

// intervalsPerHolderCheck is the time between two such checks, in node intervals. Most leases are returned before the first.
const intervalsPerHolderCheck = 5

// trusted is how long a lease lasts before its holder is checked. One that was terminated, reset or deleted returns nothing.
func (l *leases) trusted() time.Duration {
	return min(intervalsPerHolderCheck*l.Timing().Nodes, api.LeaseTime)
}

// checkExpiredLeases asks Temporal about the holders of leases whose time has passed. If the holder runs,
// the lease is extended. It holds until this has found that its holder does not run.
func (l *leases) checkExpiredLeases(now time.Time) {
	for _, m := range l.state.Members {
		if m.Lease == nil || m.Leased(now) {
			continue
		}
		m.Lease.Until = now.Add(runbook.ReportTimeout)
		lease, holder, id := m.Lease, m.Lease.Holder, m.ID
		workflow.GoNamed(l.tasks.untilNewRun, "holder of "+id, func(ctx workflow.Context) {
			out, err := runbook.Call(ctx, &runbook.Caller{CloudContext: l.CloudContext}, l.Short("check whether "+holder+" still runs"),
				runbook.A.Locks.FindHolder, temporalact.FindHolderInput{WorkflowID: holder})
			m := l.member(id)
			if err != nil || m == nil || m.Lease != lease {
				return // unknown, or the lease was renewed or returned in the meantime
			}
			if out.RunID != "" {
				m.Lease.Until = workflow.Now(ctx).Add(l.trusted())
				l.dirty = true // for the timer
				if m.NotReady.IsZero() && staysDown(l.group, workflow.Now(ctx), lease) {
					l.compareSoon(workflow.Now(ctx)) // the watch reports only changes
				}
				return
			}
			l.endLease(m, workflow.Now(ctx))
		})
	}
}
