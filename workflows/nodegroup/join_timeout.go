package nodegroup

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// timeoutShareBeforeCheck is the part of the timeout, one in four, after which
// checkMachineAPI looks at a node that has not joined.
const timeoutShareBeforeCheck = 4

// joinTimeouts fails members whose machine does not run, or whose node does not join, in time.
type joinTimeouts struct {
	*group
	replacer *replacer
	tasks    *tasks
}

// failOverdueMembers fails members after their deadline, if they were looked at since.
// Without a look, a machine may run or a node may have joined unnoticed.
func (j *joinTimeouts) failOverdueMembers(now time.Time) {
	for _, m := range slices.Clone(j.state.Members) {
		due := j.effectiveDeadline(now, m)
		if !due.IsZero() && m.Phase == api.MemberBooting && m.CloudState == cloud.MachineRunning && !m.Diagnosed && m.Address != "" &&
			j.in.Standalone == nil && now.Sub(j.joinsSince(m.Begun)) > due.Sub(j.joinsSince(m.Begun))/timeoutShareBeforeCheck {
			m.Diagnosed = true
			j.tasks.startMemberTask(j.tasks.untilNewRun, "help "+m.ID, func(ctx workflow.Context, _ string) error { return j.checkMachineAPI(ctx, m.ID) })
		}
		if due.IsZero() || now.Before(due) || !j.observedSince(m, due) {
			continue
		}
		why, problem, note := &api.Failure{Kind: fault.NotYet}, m.Name+" did not join", m.Note
		switch {
		case m.CloudID == "" && j.Blocked != "":
			why.Kind, problem, note = fault.Unauthorized, "no machine", j.Blocked
		case m.CloudID == "":
			problem = "no machine"
		case m.CloudState != cloud.MachineRunning:
			problem = m.Name + " did not run"
		}
		why.Message = fmt.Sprintf("%s %s after it was asked for", problem, now.Sub(m.Accepted).Round(time.Second))
		if note != "" {
			why.Message += ": " + note
		}
		j.replacer.replaceOrFail(now, m, why)
	}
	j.failOverdueInitialMembers(now)
}

// failOverdueInitialMembers fails those of the first members that exceed the timeouts of provisioning. Only time in which one was
// watched counts: without a worker the cluster is not bootstrapped and no node can join.
func (j *joinTimeouts) failOverdueInitialMembers(now time.Time) {
	t := j.Timing()
	for _, m := range slices.Clone(j.state.Members) {
		if j.autoRepairs(m) {
			continue
		}
		age := now.Sub(j.joinsSince(m.Since))
		if !j.beforeAPI() && j.in.Standalone == nil && m.Phase == api.MemberBooting && m.CloudState == cloud.MachineRunning &&
			age > t.Joined/timeoutShareBeforeCheck && !m.Diagnosed && m.Address != "" {
			m.Diagnosed = true
			j.tasks.startMemberTask(j.tasks.workCtx, m.ID, j.checkMachineAPI)
		}
		if limit, problem := initialLimit(j.group, m); limit > 0 && m.Watched > limit {
			j.replacer.failFirst(now, m, &api.Failure{Kind: fault.NotYet, Message: fmt.Sprintf("%s after %s: %s", problem, limit, m.Note)})
		}
	}
}

// initialLimit is how long one of the first members may stay in its phase, and what it lacks after that. It is zero for phases without a limit.
func initialLimit(g *group, m *api.Member) (time.Duration, string) {
	switch t := g.Timing(); {
	case m.Phase == api.MemberJoined:
		return t.Joined, "the node was not ready"
	case m.Phase != api.MemberBooting:
		return 0, ""
	case g.beforeAPI():
		return 2*(t.Running+t.Joined) + t.Bootstrap, "no node" // with the time of the control plane
	default:
		return t.Running + t.Joined, "no node"
	}
}

// shownDeadline is MemberStatus.Deadline. A member fails later if no worker has watched it for a while.
func shownDeadline(g *group, m *api.Member) time.Time {
	if limit, _ := initialLimit(g, m); limit > 0 && !g.autoRepairs(m) {
		return afterOutage(m, m.Since).Add(limit)
	}
	return g.deadline(m)
}

// checkMachineAPI looks at a late node through the Talos API and records the result as a
// note. An error does not fail the member, which still has time.
func (j *joinTimeouts) checkMachineAPI(ctx workflow.Context, id string) error {
	m := j.member(id)
	_, err := runbook.Call(ctx, &j.Caller, j.Waiting("machine API of "+m.Name, j.Timing().Joined/2), runbook.A.Talos.WaitMachineAPI,
		activities.WaitMachineAPIInput{
			Ref: j.in.Cluster, Group: j.in.Group, Role: j.in.Role,
			Node: cluster.NodeAddress{MachineID: id, Name: m.Name, Address: m.Address, Private: m.Private},
		})
	if err != nil && ctx.Err() == nil && m.Phase == api.MemberBooting {
		j.setPhase(workflow.Now(ctx), id, m.Phase, runbook.MessageOf(err))
	}
	return nil
}

// effectiveDeadline is the deadline of a member, or later if it was watched for too little
// of its time. A node may need the worker to join, so the time without a worker does not
// count. It is zero for members without a deadline.
func (g *group) effectiveDeadline(now time.Time, m *api.Member) time.Time {
	due := g.deadline(m)
	if due.IsZero() || m.CloudID == "" {
		return due
	}
	// The member must have been watched for a part of its time.
	missing := plan.AttemptTimeout(g.Timing().Provision, g.maxReplacements())/timeoutShareBeforeCheck - m.Watched
	if enough := now.Add(missing); missing > 0 && enough.After(due) {
		return enough
	}
	return due
}

// observedSince reports whether a look at the member began after its deadline. The end of a
// look proves nothing, because its result may have waited for a worker.
func (j *joinTimeouts) observedSince(m *api.Member, due time.Time) bool {
	if m.CloudID == "" && !m.Evidence.Unanswered {
		return true // no create was sent, so there is no machine
	}
	return !m.LastChecked.Before(due)
}

// joinsSince is the time from which the limits of a member count: a moment of the machine or, if it is
// later, the first answer of the Kubernetes API.
func (g *group) joinsSince(moment time.Time) time.Time {
	if moment.Before(g.state.APISeen) {
		return g.state.APISeen
	}
	return moment
}

// afterOutage is a moment of a member or, if it is later, the end of the last outage.
func afterOutage(m *api.Member, moment time.Time) time.Time {
	if moment.Before(m.Outage) {
		return m.Outage
	}
	return moment
}

// deadline is when a member that is not ready counts as failed, or zero. The slot has
// Timing.Provision in all, which its machines share equally. A machine must be running
// after half of its share. One that answers after its restart is further than a new one would be, so it gets the rest.
func (g *group) deadline(m *api.Member) time.Time {
	if !g.autoRepairs(m) || m.Adopted || m.Leaving() || m.Phase == api.MemberReady || m.Phase == api.MemberFailed || g.awaitsMachine(m) {
		return time.Time{}
	}
	whole := afterOutage(m, m.Accepted).Add(g.Timing().Provision)
	if m.CloudID == "" || m.Begun.IsZero() {
		return whole
	}
	ran := m.CloudState == cloud.MachineRunning || m.Boot.Restarted // the cloud may show a restart as a creation
	if ran && g.beforeAPI() {
		return time.Time{}
	}
	if m.Boot.Restarted && m.Boot.Answered {
		return whole
	}
	share := plan.AttemptTimeout(g.Timing().Provision, g.maxReplacements())
	if !ran {
		share /= 2
	}
	if due := g.joinsSince(afterOutage(m, m.Begun)).Add(share); due.Before(whole) {
		return due
	}
	return whole
}
