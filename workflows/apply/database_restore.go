package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// awaitsRestore reports whether only a restore can bring the cluster back. A plan and drift correction only report that.
func (d *database) awaitsRestore(workflow.Context) bool {
	return d.cluster.Resolved.Record.RestoresReplica() && !d.planner.planOnly && !d.planner.driftOnly
}

// recordForRestore records what may keep that restore from finishing, such as a wrong image, a harmful patch or a sold-out flavor, and ends the change.
func (d *database) recordForRestore(ctx workflow.Context) error {
	if err := d.record(ctx); err != nil {
		return err
	}
	machines := machineSettings{book: d.book, cluster: d.cluster}
	spec, _ := machines.wanted()
	want := d.cluster.Resolved.Spec
	spec.Talos.Patches, spec.ControlPlane.Patches = want.Talos.Patches, want.ControlPlane.Patches
	if !api.Equal(spec, d.book.Spec) {
		stage, err := machines.pin(ctx, spec)
		if err == nil {
			err = d.planner.stages.Commit(ctx, &stage)
		}
		if err != nil {
			return err
		}
	}
	return runbook.FailFor(fault.Unsafe, fault.Unhealthy, "only spec.kine, and the patches and machine settings for a new control plane were recorded. "+
		"If the restore has made one that needs other patches, delete its machine. The rest waits, because %s", plan.FinishRestore(d.cluster.Resolved.Record))
}
