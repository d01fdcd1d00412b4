package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// awaitsRestore reports whether only a restore can bring the cluster back. A plan and drift correction only report that.
func (d *database) awaitsRestore(workflow.Context) bool {
	return d.Cluster.Resolved.Record.RestoresReplica() && !d.PlanOnly && !d.planner.driftOnly
}

// recordForRestore records what may keep that restore from finishing, such as a wrong image, a harmful patch or a sold-out flavor, and ends the change.
func (d *database) recordForRestore(ctx workflow.Context) error {
	if err := d.record(ctx); err != nil {
		return err
	}
	spec, _ := d.wantedMachines()
	patches := takePatches(&spec, d.Cluster.Resolved)
	if !api.Equal(spec, d.Book.Spec) {
		stage, err := d.pinMachines(ctx, spec)
		if err == nil {
			err = d.planner.stages.Commit(ctx, &stage)
		}
		if err != nil {
			return err
		}
	}
	return runbook.FailFor(fault.Unsafe, fault.Unhealthy, "only spec.kine and the settings for a new control plane were recorded, %s. "+
		"If the restore has made one that has failed, the next one replaces it. The rest waits, because %s",
		patches, plan.FinishRestore(d.Cluster.Resolved.Record))
}

// takePatches gives a spec those of the wanted patches that need neither an upgrade nor a trial on a worker node, and says which.
func takePatches(spec *cluster.Spec, want versionact.ResolveUpgradeResult) string {
	if activities.VersionsOf(want.Pinned) != activities.VersionsOf(want.Record.Pinned) {
		return "without patches; to correct these, apply a file with the present versions"
	}
	spec.ControlPlane.Patches = want.Spec.ControlPlane.Patches
	spec.Talos.References = plan.SortedSet(slices.Concat(spec.Talos.References, want.Spec.Talos.References))
	if len(want.Trials) > 0 && want.Fix != upgradeplan.Reverts {
		return "with spec.controlPlane.patches; spec.talos.patches wait until a node can try network settings"
	}
	spec.Talos.Patches = want.Spec.Talos.Patches
	return "with its patches"
}
