package upgrade

import (
	"fmt"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// RunNode runs the workflow of one node once its lock is free: the workflow of a terminated upgrade
// may still run.
func RunNode(ctx workflow.Context, d *runbook.Caller, x *runbook.Disruption, id string, in api.NodeUpgradeInput) (api.NodeUpgradeResult, error) {
	for {
		var out api.NodeUpgradeResult
		if err := x.Admit(ctx); err != nil {
			return out, err
		}
		summary := fmt.Sprintf("%s on %s", in.Work, in.Target.Node.Name)
		child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
			WorkflowID:            id,
			WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
			ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL,
			WaitForCancellation:   true,
			StaticSummary:         summary,
		}), UpgradeNode, narrowed(in))
		err := runbook.Waiting(ctx, id, summary, func() error { return child.Get(ctx, &out) })
		if !temporal.IsWorkflowExecutionAlreadyStartedError(err) {
			return out, err
		}
		if err := runbook.Sleep(ctx, d.Timing().Backoff, "wait for another operation on the node"); err != nil {
			return out, err
		}
	}
}

// narrowed leaves out of the input of a node what concerns only other nodes. Two histories hold the input of each.
func narrowed(in api.NodeUpgradeInput) api.NodeUpgradeInput {
	in.Stage = in.Stage.ForNode(in.Target.Group, in.Target.Node.Name)
	in.Strategy.Groups = slices.DeleteFunc(slices.Clone(in.Strategy.Groups), func(g upgradeplan.GroupStrategy) bool { return g.Group != in.Target.Group })
	if in.Target.Role != cluster.RoleControlPlane {
		in.ControlPlanes = nil
	}
	return in
}

// lease takes or returns the node's lease.
func (n *leasedNode) lease(ctx workflow.Context, release bool) error {
	err := n.askLease(ctx, "lease of "+n.name(), fmt.Sprint(release), activities.LeaseInput{Release: release, Reason: "upgrade: " + string(n.in.Work)})
	n.leased = err == nil && !release
	n.notMember = runbook.KindOf(err) == fault.NotFound && runbook.ReasonOf(err) != fault.GroupNotRunning && !release
	return err
}

// askLease requests the lease from the node's group. Each attempt has its own request id, which is
// applied once.
func (n *leasedNode) askLease(ctx workflow.Context, summary, attempt string, in activities.LeaseInput) error {
	self := workflow.GetInfo(ctx).WorkflowExecution
	in.Ref, in.Group, in.Machine = n.in.Ref, n.in.Target.Group, n.in.Target.Node.MachineID
	in.Holder, in.RequestID = self.ID, self.RunID+"-"+attempt
	_, err := runbook.Call(ctx, &n.Caller, n.Short(summary), runbook.A.Groups.LeaseMember, in)
	return err
}

// await runs a wait for the node, which a cancelled run gives up after a while: the node may never get healthy.
func (n *leasedNode) await(ctx workflow.Context, what string, f func(workflow.Context) error) error {
	err := n.WithGrace(ctx, f)
	if temporal.IsCanceledError(err) && ctx.Err() == nil {
		n.note += fmt.Sprintf("; %s: given up %s after the cancellation", what, runbook.CancelGrace)
	}
	return err
}

// withRetries is runbook.WithRetries. While the node is blocked, the upgrade has a report and the lease is
// renewed.
func (n *leasedNode) withRetries(ctx workflow.Context, what string, f func(workflow.Context) error) error {
	return runbook.WithRetries(ctx, func(ctx workflow.Context) error { return n.await(ctx, what, f) }, func(ctx workflow.Context, why string) error {
		seen := n.Resumed
		n.Blocked = what + ": " + why
		n.reportBlocked(ctx)
		err := n.waitRenewingLease(ctx, func() bool { return n.Resumed > seen || n.stopped() != nil })
		if stop := n.stopped(); stop != nil {
			n.note, err = n.note+"; "+n.Blocked, stop
		}
		n.Blocked = ""
		n.reportBlocked(ctx)
		return err
	})
}

// waitRenewingLease waits for the decision of an operator and renews the lease meanwhile.
func (n *leasedNode) waitRenewingLease(ctx workflow.Context, decided func() bool) error {
	if n.departure.Left() {
		return errLeft(n.name())
	}
	if n.returnsLease {
		if err := n.lease(ctx, true); err != nil {
			return err
		}
		if err := workflow.Await(ctx, decided); err != nil {
			return err
		}
		return n.lease(ctx, false)
	}
	for renewals := 1; ; renewals++ {
		ok, err := runbook.Await(ctx, api.LeaseTime/2, "renew the lease of the node", decided)
		if ok || err != nil {
			return err
		}
		if err := n.askLease(ctx, "renew the lease of "+n.name(), fmt.Sprint(renewals), activities.LeaseInput{Reason: "upgrade: blocked"}); err != nil {
			return err
		}
	}
}

// reportBlocked tells the upgrade that the node is blocked, or continues. One that has left is not blocked.
func (n *leasedNode) reportBlocked(ctx workflow.Context) {
	if n.Blocked != "" && n.departure.Check(ctx) {
		return
	}
	n.page(ctx)
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	report := api.NodeReport{Machine: n.in.Target.Node.MachineID, Blocked: n.Blocked != "", InDrain: n.Blocked != "" && n.inDrain, Note: n.Blocked}
	// An error means that the upgrade has ended.
	_ = workflow.SignalExternalWorkflow(detached, n.in.Roll, "", api.SignalNode, report).Get(detached, nil)
}

// release uncordons the node and returns its lease, also after a failure. It leaves the comparison of its conditions to a later run.
func (n *nodeUpgrade) release(ctx workflow.Context) {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if n.disturbed && !n.departure.Left() {
		if err := n.WithGrace(detached, n.turn.Postpone); err != nil {
			n.note += "; its conditions from before could not be recorded: " + runbook.MessageOf(err)
		}
	}
	if n.cordoned {
		err := n.WithGrace(detached, func(ctx workflow.Context) error {
			return runbook.Do(ctx, &n.Caller, n.Waiting("uncordon "+n.name(), n.Timing().Bootstrap), runbook.A.Kube.ReleaseNode, n.work())
		})
		if err != nil {
			n.note += "; it is still cordoned: " + runbook.MessageOf(err)
		}
	}
	if n.leased {
		if err := n.lease(detached, true); err != nil {
			n.note += "; its lease could not be returned and expires by itself: " + runbook.MessageOf(err)
		}
	}
}
