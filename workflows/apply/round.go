package apply

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// maxIterations limits the iterations: the first does the work, the second updates nodes that have
// joined meanwhile. If nodes are still outdated then, an operator decides.
const maxIterations = 4

// round carries out one plan: its stages, and what has to come before machines are replaced or settings are applied.
type round struct {
	*scope
	manifests *manifests
	members   *membership
	settings  *settings

	// replaces and changes say what control planes needed before a phase changed the record.
	replaces, changes bool
}

func (r *round) hasStages(workflow.Context) bool { return len(r.PlanProgress.Plan.Stages) > 0 }

func (r *round) stagesLeft() bool { return r.PlanProgress.Done < len(r.PlanProgress.Plan.Stages) }

// isIdle reports whether nodes, control planes and settings are as wanted.
func (r *round) isIdle(ctx workflow.Context) bool {
	return !r.hasStages(ctx) && !r.members.pending() && !r.settings.differ(ctx)
}

// count counts the round, and refuses one too many.
func (r *round) count(workflow.Context) error {
	if r.State.Rounds < maxIterations {
		r.State.Rounds++
		return nil
	}
	var outdated []string
	for _, l := range r.PlanProgress.Plan.Stages {
		for _, n := range l.Nodes {
			outdated = append(outdated, n.Name)
		}
	}
	return runbook.Fail(fault.Conflict, "still outdated after %d attempts: %s", maxIterations, strings.Join(outdated, ", "))
}

// changeNodes runs all stages but the one that replaces machines, which is the last of a plan.
func (r *round) changeNodes(ctx workflow.Context) error {
	for r.stagesLeft() {
		if stage, _ := r.PlanProgress.Enter(r.State.Rounds); stage.Kind == upgradeplan.StageMachines {
			return nil
		}
		if err := r.runStage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replaceMachines runs the stage that changeNodes has left, if there is one.
func (r *round) replaceMachines(ctx workflow.Context) error {
	if !r.stagesLeft() {
		return nil
	}
	return r.runStage(ctx)
}

// runStage runs the next stage, and then applies Talos' bootstrap manifests.
func (r *round) runStage(ctx workflow.Context) error {
	stage, step := r.PlanProgress.Enter(r.State.Rounds)
	err := r.Book.Step(ctx, step, func(ctx workflow.Context) error {
		want, err := r.stages.Prepare(ctx, stage)
		if err != nil {
			return err
		}
		r.manifests.bootstrapSynced = false
		if err := r.stages.Run(ctx, stage, want); err != nil || r.fixesLater() { // a rollout may need what the next stage puts back
			return err
		}
		return r.manifests.syncBootstrap(ctx)
	})
	if err == nil {
		r.PlanProgress.Done++
	}
	return err
}

// fixesLater reports whether this is the corrective change of an unhealthy cluster, with another stage after the current one.
func (r *round) fixesLater() bool {
	return len(r.State.Unhealthy) > 0 && r.PlanProgress.Done+1 < len(r.PlanProgress.Plan.Stages)
}

// createsFirst reports whether new groups are created now, before machines or control planes are replaced: the pods of those find
// room, and a flavor that is sold out does not hold up the groups.
func (r *round) createsFirst(ctx workflow.Context) bool {
	if r.hasStages(ctx) {
		return r.stagesLeft() && r.settings.createsFirst(ctx)
	}
	r.replaces = r.members.replacesFirst(ctx)
	return r.replaces && r.settings.createsFirst(ctx)
}

// replacesFirst reports whether control planes are replaced now: before other machines, and before the settings remove groups and
// the access of former administrators. createsFirst is asked before it.
func (r *round) replacesFirst(ctx workflow.Context) bool {
	if r.hasStages(ctx) {
		return r.stagesLeft() && r.members.replacesFirst(ctx)
	}
	return r.replaces
}

// awaitMachines waits for the turn of the stage that replaces machines, if one follows.
func (r *round) awaitMachines(ctx workflow.Context) error {
	if !r.stagesLeft() {
		return nil
	}
	return r.stages.AwaitStart(ctx, r.PlanProgress.Plan.Stages[r.PlanProgress.Done].Stage)
}

// createGroups creates new groups, and removes none.
func (r *round) createGroups(ctx workflow.Context) error {
	if err := r.awaitMachines(ctx); err != nil {
		return err
	}
	return r.settings.createFirst(ctx)
}

// replaceControlPlanes records of what control planes are made, and replaces those that are made of other settings.
func (r *round) replaceControlPlanes(ctx workflow.Context) error {
	if err := r.awaitMachines(ctx); err != nil {
		return err
	}
	have, want := r.Book.Spec, r.Cluster.Resolved.Spec
	patched := r.Cluster.Uncommitted() && slices.Contains(r.Cluster.Resolved.Renewed, cluster.ControlPlaneGroup)
	moved := have.ControlPlane.Zone != want.ControlPlane.Zone || !slices.Equal(have.ControlPlane.Zones, want.ControlPlane.Zones)
	if patched || moved || upgrade.MachineSettings(have, cluster.ControlPlaneGroup) != upgrade.MachineSettings(want, cluster.ControlPlaneGroup) {
		if err := r.members.awaitFirstAdmission(ctx); err != nil {
			return err
		}
		if err := r.settings.createFirst(ctx); err != nil {
			return err
		}
	}
	return r.members.finish(ctx)
}

// noteControlPlanes notes whether control planes still have to change, before the settings are recorded. They are reduced after that.
func (r *round) noteControlPlanes(workflow.Context) error {
	r.changes = r.members.pending()
	return nil
}

func (r *round) leftControlPlanes(workflow.Context) bool { return r.changes }
