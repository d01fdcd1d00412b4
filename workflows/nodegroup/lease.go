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
		l.endLease(now, m, l.afterLease(ctx))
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
	since := now
	if mine {
		since = m.Lease.Since
	}
	m.Lease = &api.Lease{Holder: in.Holder, Reason: in.Reason, Since: since, Until: now.Add(l.trusted())}
	if in.Reason != "" {
		noteLease(m)
	}
	l.state.Generation++
	return activities.LeaseResult{Held: true, Message: "until " + m.Lease.Until.UTC().Format(time.RFC3339)}, nil
}

// endLease ends the lease of a member. The group may have ignored changes of its machine, so it compares itself with the cloud at a time.
func (l *leases) endLease(now time.Time, m *api.Member, compare time.Time) {
	m.Lease, l.dirty = nil, true
	l.state.Generation++
	noteLease(m)
	l.compareSoon(compare)
}

// noteLease gives a member whose node is ready the reason of its lease as its note, or none.
func noteLease(m *api.Member) {
	if m.Phase != api.MemberReady || !m.NotReady.IsZero() {
		return
	}
	if m.Note = ""; m.Lease != nil {
		m.Note = m.Lease.Reason
	}
}

// mayBeDown reports whether a member's lease explains a node that is down: its holder may reboot it. A turn that takes longer hides nothing, so
// that the node has its conditions by the time that the operation blocks. No group repairs a leased member.
func mayBeDown(ctx workflow.Context, g *group, m *api.Member) bool {
	return m.Lease != nil && (workflow.Now(ctx).Sub(m.Lease.Since) < turnTime(g) || !runbook.Since(ctx, runbook.Release3))
}

func turnTime(g *group) time.Duration { return g.Timing().Joined * 2 / 3 }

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
				if late := workflow.Now(ctx).Sub(lease.Since) - turnTime(l.group); late < l.trusted() && !mayBeDown(ctx, l.group, m) {
					l.compareSoon(workflow.Now(ctx)) // the watch reports only changes
				}
				return
			}
			l.endLease(workflow.Now(ctx), m, workflow.Now(ctx))
		})
	}
}
