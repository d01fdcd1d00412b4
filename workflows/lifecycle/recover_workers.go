package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepLeft = "worker nodes that are left"

// rejoinLeft brings the worker nodes back that have survived the loss. Those that do not answer are left to RepairNodes.
func (r *recovery) rejoinLeft(ctx workflow.Context) error {
	if len(r.left.Nodes) == 0 {
		return nil
	}
	silent, err := r.left.Rejoin(ctx)
	if err != nil || len(silent) == 0 {
		return err
	}
	return r.left.LeaveToRepair(ctx, silent)
}

// restoreLeft gives the Node objects of the backup the labels and taints of the record, and ends holds of that time. A failure is only noted.
func (r *recovery) restoreLeft(ctx workflow.Context) error {
	if len(r.left.Nodes) == 0 {
		return nil
	}
	_, err := runbook.Call(ctx, &r.Caller, r.Short("labels and taints"), runbook.A.Drift.RestoreNodes,
		drift.RestoreNodesInput{Ref: r.Ref(), AllTaints: r.goesBack()})
	if err != nil && ctx.Err() == nil {
		r.Note(ctx, "worker nodes may have the labels and taints of the backup (%s); run: %s", runbook.MessageOf(err), remedy.Reapply(remedy.File))
	}
	return ctx.Err()
}
