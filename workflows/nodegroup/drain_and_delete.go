package nodegroup

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// remover drains and deletes the machines of members that have left the target.
type remover struct {
	*group
	creator *creator
	// deleteSlots bounds the delete calls under way.
	deleteSlots workflow.Semaphore
}

// deleteUntilGone drains and deletes a member and retries until it succeeds, the group is
// paused, or the run ends. The next run continues by the member's phase.
func (r *remover) deleteUntilGone(ctx workflow.Context, id string) error {
	m := r.member(id)
	for failures := 1; ; failures++ {
		err := r.drainAndDelete(ctx, m)
		if err == nil {
			r.forgetMember(m)
			r.passOn(workflow.Now(ctx), m)
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		if hasVolumes(m, err) {
			r.takeBack(workflow.Now(ctx), m, runbook.MessageOf(err))
			return nil
		}
		r.setPhase(workflow.Now(ctx), id, m.Phase, runbook.MessageOf(err)+r.uncheckedAdvice(m))
		consents := len(m.Lose)
		seen, drains, pausable := r.Resumed, m.Drain, m.Reason == plan.ForChange
		_, err = runbook.Await(ctx, r.retryDelay(failures), "try again to delete "+m.Name, func() bool {
			return r.Resumed > seen || drains && !m.Drain || pausable && m.Reason != plan.ForChange || len(m.Lose) > consents
		})
		if err != nil || r.state.Paused != nil {
			return err
		}
		if pausable && r.Resumed > seen {
			failures = 0 // ichor resume reaches the change after its groups
		}
	}
}

// nodeCleanupTimeout limits cordoning and deleting the Node object where no pods depend on
// them, for example because the autoscaler has drained the node.
const nodeCleanupTimeout = 30 * time.Second

// drainAndDelete cordons and drains the node, then deletes the machine and the Node object.
func (r *remover) drainAndDelete(ctx workflow.Context, m *api.Member) error {
	// The node of a machine whose create got no answer may have joined and have pods.
	if err := r.findUnansweredMachine(ctx, m); err != nil {
		return err
	}
	machines, uid, drains := m.Machines(), "", m.Drain
	// The node may have joined since the last look at the machine.
	if (m.Node || m.CloudID != "") && r.ownsNode(m) {
		var err error
		if uid, err = r.cordon(ctx, m); err != nil {
			return err
		}
		if err := r.drainNode(ctx, m); err != nil {
			return err
		}
	}
	if err := r.removalOf(m).AdmitDeletion(ctx); err != nil {
		m.Drain = drains && m.Reason.Limits().Budgets // pods may return meanwhile
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	m.PendingVolumeCheck, m.PendingResetCheck = nil, nil // from here on there is no way back
	r.setPhase(workflow.Now(ctx), m.ID, api.MemberDeleting, "")
	// Acquired after draining, so that a node that waits for a disruption budget delays no other.
	if err := r.deleteSlots.Acquire(ctx, 1); err != nil {
		return err
	}
	err := r.deleteMachine(ctx, r.removalOf(m), m)
	r.deleteSlots.Release(1)
	if err != nil {
		return err
	}
	if m.CloudID == "" && !m.Discovered || !r.ownsNode(m) { // of one that was found, only the Node object may be left
		return nil
	}
	opts := r.Short("delete the Node object " + m.Name)
	if !m.Node {
		// The Node object has not been seen, but may have been created since.
		opts.ScheduleToCloseTimeout = nodeCleanupTimeout
		opts.RetryPolicy = &temporal.RetryPolicy{MaximumAttempts: 2}
	}
	err = runbook.Do(ctx, &r.Caller, opts, runbook.A.Kube.DeleteNode,
		kubeact.DeleteNodeInput{Ref: r.in.Cluster, Kube: r.kubeTarget(), Name: m.Name, UID: uid, Machines: machines, Replacement: m.Replacement})
	if err != nil && !m.Node && ctx.Err() == nil {
		return nil
	}
	return err
}

// ownsNode reports whether the Node object with the name of a member goes with it.
func (r *remover) ownsNode(m *api.Member) bool {
	return !r.kubeTarget().None && m.Successor == "" && !r.creator.pool.leavesNode(m)
}

// cordon checks the node of a member for local volumes, cordons it, and returns its uid. An error counts only if pods or volumes
// depend on it.
func (r *remover) cordon(ctx workflow.Context, m *api.Member) (string, error) {
	opts := r.Short("cordon " + m.Name)
	drained := !m.Drain && m.PendingVolumeCheck != nil && m.PendingVolumeCheck.Autoscaler
	if drained {
		opts.ScheduleToCloseTimeout = 2 * nodeCleanupTimeout // load balancers get half of it
	} else if !m.Drain {
		opts.ScheduleToCloseTimeout = nodeCleanupTimeout
	}
	out, err := runbook.CallDisruptive(ctx, r.removalOf(m), opts, runbook.A.Kube.CordonNode,
		kubeact.CordonNodeInput{
			Kube: r.kubeTarget(), Name: m.Name, Machines: m.Machines(), Replacement: m.Replacement, Volumes: r.volumeCheck(m), Reset: resetCheck(m),
			Drained: drained,
		})
	if m.Checking = false; err != nil && (m.Drain || ctx.Err() != nil || awaitsCheck(m, err)) {
		return "", err
	}
	return out.UID, nil
}

// drainNode evicts the pods of a node and waits for disruption budgets as long as needed. A
// request with force ends it.
func (r *remover) drainNode(ctx workflow.Context, m *api.Member) error {
	for m.Drain {
		drainCtx, stop := workflow.WithCancel(ctx)
		var err error
		done := false
		workflow.GoNamed(drainCtx, "drain "+m.ID, func(ctx workflow.Context) {
			// The activity logs its note: the member is about to be forgotten.
			_, err = runbook.CallDisruptive(ctx, r.removalOf(m), r.Waiting("drain "+m.Name, r.Timing().Drain),
				runbook.A.Kube.DrainNode, kubeact.DrainNodeInput{
					Kube: r.kubeTarget(), Name: m.Name, Machines: m.Machines(), Group: r.in.Group, Drain: m.DrainWith, ID: m.ID, Replacement: m.Replacement,
					Volumes: r.volumeCheck(m), Urgent: m.Reason == plan.ForFailure,
				})
			done = true
		})
		werr := workflow.Await(ctx, func() bool { return done || !m.Drain })
		stop()
		if werr != nil {
			return werr
		}
		switch {
		case !done:
			return nil // a request with force ended the drain
		case err == nil:
			m.Drain = false
			return nil
		case runbook.KindOf(err) != fault.NotYet:
			return err
		}
		r.setPhase(workflow.Now(ctx), m.ID, m.Phase, runbook.MessageOf(err))
		if err := runbook.Sleep(ctx, r.Timing().Backoff, "try again to drain "+m.Name); err != nil {
			return err
		}
	}
	return nil
}

// deleteMachine deletes the machine of a member, if there is one.
func (r *remover) deleteMachine(ctx workflow.Context, x *runbook.Disruption, m *api.Member) error {
	if err := r.findUnansweredMachine(ctx, m); err != nil || m.CloudID == "" {
		return err
	}
	return runbook.DoDisruptive(ctx, x, r.Waiting("delete "+m.Name, r.Timing().Delete), runbook.A.Cloud.DeleteMachine, cloudact.DeleteMachineInput{
		Cloud: r.in.Cloud, Ref: cloud.MachineRef{Owner: r.owner(), ID: m.ID, Cloud: m.CloudID}, Account: r.CloudContext.Account,
	})
}

// deleteMachines deletes the machines of members, of those that have one. With request it returns when the
// cloud has accepted that.
func (r *remover) deleteMachines(ctx workflow.Context, x *runbook.Disruption, members []*api.Member, request bool) error {
	in := cloudact.DeleteMachinesInput{Cloud: r.in.Cloud, Account: r.CloudContext.Account, Request: request}
	for _, m := range members {
		if err := r.findUnansweredMachine(ctx, m); err != nil {
			return err
		}
		if m.CloudID != "" {
			in.Machines = append(in.Machines, cloud.MachineRef{Owner: r.owner(), ID: m.ID, Cloud: m.CloudID})
		}
	}
	if len(in.Machines) == 0 {
		return nil
	}
	summary := "delete " + members[0].Name
	if n := len(in.Machines); n > 1 {
		summary = fmt.Sprintf("delete %d machines", n)
	}
	return runbook.DoDisruptive(ctx, x, r.Waiting(summary, r.Timing().Delete), runbook.A.Cloud.DeleteMachines, in)
}

// removeMember takes a member out of the target. A member without a machine is forgotten at
// once. drain says that it may have pods, even if its node has not been seen, because it may
// have joined since.
func (g *group) removeMember(now time.Time, m *api.Member, reason plan.DisruptionReason, drain bool) {
	m.Failure, m.ExceedsMax, m.Drain = nil, false, drain
	g.leavesFor(m, reason)
	if m.CloudID == "" && !m.Evidence.Unanswered && !g.inProgress[m.ID] {
		g.forgetMember(m)
		return
	}
	phase := api.MemberDeleting
	if m.Drain && m.Joined() {
		phase = api.MemberDraining
	}
	g.setPhase(now, m.ID, phase, "")
}

// findUnansweredMachine finds out whether there is a machine, if the create call of a member
// got no answer.
func (r *remover) findUnansweredMachine(ctx workflow.Context, m *api.Member) error {
	if m.CloudID != "" || !m.Evidence.Unanswered {
		return nil
	}
	machine, err := runbook.Find(ctx, &r.Caller, &m.Evidence, r.creator.ensureMachine(&r.Caller, m.ID, ""))
	if err != nil || machine == nil {
		return err
	}
	m.CloudID = machine.Ref.Cloud
	r.creator.pool.takeName(m, *machine)
	m.ProviderID = machine.ProviderID
	return nil
}
