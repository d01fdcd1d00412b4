package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// awaitsRestore reports whether only a restore can bring the cluster back. A plan and drift correction only report that.
func (d *database) awaitsRestore(workflow.Context) bool {
	return d.cluster.Resolved.Record.RestoresReplica() && !d.planner.planOnly && !d.planner.driftOnly
}

// recordForRestore records what may keep that restore from finishing, such as a wrong image or a sold-out flavor, and ends the change.
func (d *database) recordForRestore(ctx workflow.Context) error {
	if err := d.record(ctx); err != nil {
		return err
	}
	machines := machineSettings{book: d.book, cluster: d.cluster}
	if spec, differs := machines.wanted(); differs {
		stage, err := machines.pin(ctx, spec)
		if err == nil {
			err = d.planner.stages.Commit(ctx, &stage)
		}
		if err != nil {
			return err
		}
	}
	return runbook.FailFor(fault.Unsafe, fault.Unhealthy, "only spec.kine and the machine settings of the control plane were recorded, because %s",
		plan.FinishRestore(d.cluster.Resolved.Record))
}
