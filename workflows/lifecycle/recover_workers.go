package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepLeft = "worker nodes that are left"

// rejoinLeft brings the worker nodes back that have survived the loss. Those that do not answer are left to RepairNodes.
func (r *recovery) rejoinLeft(ctx workflow.Context) error {
	if len(r.left.Nodes) == 0 || workflow.GetVersion(ctx, changeLeft, workflow.DefaultVersion, 1) < 1 {
		return nil
	}
	silent, err := r.left.Rejoin(ctx)
	if err != nil || len(silent) == 0 {
		return err
	}
	if workflow.GetVersion(ctx, changeKeepsSilent, workflow.DefaultVersion, 1) < 1 {
		return r.replaceLost(ctx, silent)
	}
	return r.left.LeaveToRepair(ctx, silent)
}

// restoreLeft gives the Node objects of the backup the labels and taints of the record, and ends holds of that time. A failure is only noted.
func (r *recovery) restoreLeft(ctx workflow.Context) error {
	if len(r.left.Nodes) == 0 || !runbook.Since(ctx, runbook.Release1) {
		return nil
	}
	_, err := runbook.Call(ctx, &r.Caller, r.Short("labels and taints"), runbook.ADrift.RestoreNodes,
		drift.RestoreNodesInput{Ref: r.Ref(), AllTaints: r.goesBack()})
	if err != nil && ctx.Err() == nil {
		r.Note(ctx, "worker nodes may have the labels and taints of the backup (%s); run: %s", runbook.MessageOf(err), remedy.Reapply(remedy.File))
	}
	return ctx.Err()
}

// replaceLost is for runs from before changeKeepsSilent, which have the groups replace nodes that do not answer.
func (r *recovery) replaceLost(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	for _, t := range nodes {
		if _, repairs := cluster.RepairAfter(r.backup.Record.RepairOf(t.Group)); !repairs {
			r.left.Lost = append(r.left.Lost, t.Node)
			continue
		}
		listed := func() bool { _, ok := r.FindMember(t.Node.MachineID); return ok }
		if _, err := runbook.Await(ctx, runbook.ReportTimeout, "wait until its group knows "+t.Node.Name, listed); err != nil {
			return err
		}
		_, err := runbook.CallDisruptive(ctx, r.Disruption(plan.ForRepair), r.Short("replace "+t.Node.Name),
			runbook.AGroups.ReplaceMember, temporalact.ReplaceInput{
				Ref: r.Ref(), Group: t.Group, Machine: t.Node.MachineID, RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID,
			})
		if err != nil && runbook.KindOf(err) != fault.NotFound { // it was deleted meanwhile
			return err
		}
		r.Note(ctx, "the worker node %s does not answer, and is replaced", t.Node.Name)
	}
	return nil
}
