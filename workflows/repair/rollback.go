package repair

import (
	"fmt"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// RollbackNode boots one node from its other slot, which has the system from before its last
// upgrade, with the same checks as an upgrade. It runs under cluster.LifecycleID, the lock of the
// cluster. The record does not change: the next upgrade updates the node again.
func RollbackNode(ctx workflow.Context, in api.RollbackInput) (api.RollbackResult, error) {
	b := &rollback{in: in}
	steps := []runbook.Phase{
		{Name: stepOpen, Do: b.openRecord},
		{Name: stepFindNode, Do: b.findNode},
		{Name: "boot the other slot", Do: b.bootOther},
		{Name: "read its versions", Do: b.observeAgain},
	}
	if err := b.begin(ctx, api.TypeRollbackNode, in.Cluster, in.Node, in.Problem, steps); err != nil {
		return api.RollbackResult{}, err
	}
	b.handleNode(ctx)
	if err := b.Sequential(ctx, steps); err != nil {
		return b.result, b.finish(ctx, err)
	}
	b.result.Message = fmt.Sprintf("node %s runs %s again, instead of %s; %s brings it back to the recorded version",
		b.result.Node, upgrade.SystemOf(b.result.Runs), upgrade.SystemOf(b.result.From), remedy.UndoRollback(in.Cluster))
	if b.note != "" {
		b.result.Message += "; " + b.note
	}
	return b.result, b.finish(ctx, nil)
}

// rollback is a running RollbackNode.
type rollback struct {
	repair
	in     api.RollbackInput
	target wire.UpgradeTarget
	result api.RollbackResult
	// note is what people should know about the work on the node.
	note string
}

func (b *rollback) findNode(ctx workflow.Context) error {
	if err := b.AskGroups(ctx, b.record.GroupWorkflows); err != nil {
		return err
	}
	m, ok := b.FindMember(b.in.Node)
	switch {
	case !ok:
		return runbook.Fail(fault.NotFound, "cluster %q has no node %q", b.in.Cluster, b.in.Node)
	case m.IsInsteadOf(b.in.Node):
		return neverRan(b.in.Node, m)
	case m.Address == "" || m.Leaving() || m.Surge:
		return runbook.Fail(fault.Conflict, "%s is %s; only a node that has joined the cluster can be rolled back", m.Name, m.Phase)
	}
	b.target = runbook.TargetOf(m)
	b.result.Cluster, b.result.Node = b.Ref(), m.Name
	var err error
	b.result.From, err = b.observe(ctx)
	b.SetDetail(ctx, stepFindNode, "%s runs %s", m.Name, upgrade.SystemOf(b.result.From))
	return err
}

// observe reads the versions of the node. A node that does not answer cannot be rolled back.
func (b *rollback) observe(ctx workflow.Context) (upgradeplan.UpgradeNode, error) {
	stage := b.recordedStage()
	out, err := runbook.Call(ctx, &b.Caller, b.Waiting("read the versions of "+b.target.Node.Name, b.Timing().Joined), runbook.A.Talos.ObserveNodes,
		talosact.ObserveNodesInput{Ref: b.Ref(), Nodes: []wire.UpgradeTarget{b.target}, Stage: &stage})
	switch {
	case err != nil:
		return upgradeplan.UpgradeNode{}, err
	case len(out.Nodes) != 1 || out.Nodes[0].Problem != "":
		return upgradeplan.UpgradeNode{}, runbook.Fail(fault.Unavailable, "%s does not answer, so it cannot be rolled back: %s; "+
			"restart its machine in the cloud, and if it does not come back, replace it with: %s",
			b.target.Node.Name, upgrade.ProblemOf(out.Nodes), remedy.Replace(b.in.Cluster, b.target.Node.Name))
	}
	return out.Nodes[0], nil
}

func (b *rollback) bootOther(ctx workflow.Context) error {
	b.working = cluster.NodeWorkID(b.Ref().Name, b.target.Node.Name)
	strategy := b.in.Override(b.in.Strategy).Over(b.record.Spec, b.record)
	strategy.Gates = b.in.Strategy.Gates // those of the spec may fail until all nodes are rolled back
	out, err := upgrade.RunNode(ctx, &b.Caller, b.Disruption(plan.ForCommand), b.working, api.NodeUpgradeInput{
		Ref: b.Ref(), Target: b.target, Work: api.WorkRollback, Stage: b.recordedStage(), Seen: b.result.From, OtherSlot: b.in.OtherSlot,
		ControlPlanes: b.controlPlanes().Targets(),
		Strategy:      strategy, CloudContext: b.CloudContext, Roll: workflow.GetInfo(ctx).WorkflowExecution.ID, Turn: cluster.TurnOfRevert,
	})
	b.working, b.Blocked = "", ""
	switch {
	case err != nil:
		return err
	case out.Cancelled:
		return temporal.NewCanceledError(b.target.Node.Name + ": " + out.Note)
	case out.Failure != nil:
		return runbook.Fail(out.Failure.Kind, "%s; %s", runbook.Reported(out.Failure), out.Note)
	}
	b.note = out.Note
	return nil
}

func (b *rollback) observeAgain(ctx workflow.Context) (err error) {
	b.result.Runs, err = b.observe(ctx)
	return err
}
