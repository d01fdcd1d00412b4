package upgrade

import (
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RollingUpgrade that show how far they are.
const (
	stepObserve   = "read the versions of every node"
	stepPlan      = "plan"
	stepPreflight = "pre-flight"
)

// RollingUpgrade changes the versions, extensions or configs of a cluster, node by node. It runs
// under cluster.LifecycleID, the lock of the cluster. After a failure it waits for an operator;
// started again, it continues with the remaining nodes.
func RollingUpgrade(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
	if in.Problem != "" {
		return api.UpgradeResult{}, runbook.Fail(fault.Invalid, "the input is not an upgrade: %s", in.Problem)
	}
	if in.Cluster == "" {
		return api.UpgradeResult{}, runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Cluster), api.TypeRollingUpgrade); err != nil {
		return api.UpgradeResult{}, err
	}
	r := newParts(&upgrade{in: in}, func() bool { return ctx.Err() != nil })
	if in.State != nil { // an earlier run left it
		r.state = *in.State
	}
	if err := r.Begin(ctx, api.TypeRollingUpgrade, cluster.Ref{Name: in.Cluster}, cluster.PhaseUpgrading, r.planning()); err != nil {
		return api.UpgradeResult{}, err
	}
	r.Show = r.control.page
	if err := r.control.handlers(ctx); err != nil {
		return api.UpgradeResult{}, err
	}
	return r.reporter.finish(ctx, r.runbook(ctx))
}

// run is one run of the workflow: its loop, and the parts that do the work.
type run struct {
	*upgrade
	control   *control
	manifests *manifests
	members   *membership
	planner   *planner
	reporter  *reporter
	settings  *settings
	stages    *stages
}

// newParts connects the parts of an upgrade. It needs no workflow, so tests use it, too.
func newParts(u *upgrade, stopped func() bool) *run {
	r := &run{upgrade: u, manifests: &manifests{upgrade: u}}
	u.Cancelled = stopped
	r.control = &control{upgrade: u, manifests: r.manifests}
	r.stages = &stages{upgrade: u, control: r.control, manifests: r.manifests, rollout: &rollout{upgrade: u, control: r.control}}
	r.settings = &settings{upgrade: u, stages: r.stages}
	r.members = &membership{upgrade: u, control: r.control, stages: r.stages}
	r.planner = &planner{upgrade: u, control: r.control, settings: r.settings, stages: r.stages}
	r.reporter = &reporter{upgrade: u, control: r.control, manifests: r.manifests}
	return r
}

// runbook repeats iterate until nothing is left to do. After the first change a failure waits for
// an operator instead of ending the run.
func (r *run) runbook(ctx workflow.Context) error {
	for {
		left, err := r.iterate(ctx)
		if err == nil && !left {
			err = r.settings.conclude(ctx)
		}
		switch {
		case err != nil && r.state.Begun && ctx.Err() == nil && runbook.KindOf(err) != "" && !workflow.IsContinueAsNewError(err):
			if err := r.control.waitForOperator(ctx, runbook.MessageOf(err)); err != nil {
				return err
			}
			r.state.Rounds = 1
		case err != nil || !left:
			return err
		}
	}
}

// planning are the steps before the first change. Those of the stages follow.
func (r *run) planning() []runbook.Phase {
	return []runbook.Phase{
		{Name: "resolve the change", Do: r.planner.resolve},
		{Name: stepObserve, Do: r.planner.observeAll},
		{Name: stepPlan, Do: r.planner.makePlan},
		{Name: stepPreflight, Do: r.planner.preflight},
		{Name: stepCompare, Do: r.manifests.compare},
	}
}

// iterate reads the state of all nodes, plans, and runs the stages. It reports whether another
// iteration has to search for nodes that have joined meanwhile.
func (r *run) iterate(ctx workflow.Context) (bool, error) {
	r.nodes, r.members.changed = nil, false // observeAll reads the nodes of the last rollout again
	steps := r.planning()
	if r.resolved.SpecDigest != "" {
		steps = steps[1:] // a run resolves the change once
	}
	if err := r.Sequential(ctx, steps); err != nil {
		return false, err
	}
	if r.in.PlanOnly {
		return false, nil
	}
	// Another spec tells the groups its own settings, and may replace a manifest that the cluster refuses. A way back begins with the nodes.
	if !r.state.Begun && r.state.Back == "" && !r.uncommitted() && r.settings.isDue(ctx) {
		if err := r.Step(ctx, stepEarlier, r.settings.finishEarlier); err != nil {
			return false, err
		}
	}
	if len(r.plan.Stages) == 0 && !r.members.pending(ctx) && !r.hasSettings(ctx) {
		return false, r.manifests.syncBootstrapOnce(ctx)
	}
	if err := r.manifests.finishRollout(ctx); err != nil {
		return false, err
	}
	if r.state.Rounds >= maxIterations {
		return false, runbook.Fail(fault.Conflict, "still outdated after %d attempts: %s", maxIterations, r.reporter.outdatedText())
	}
	r.state.Rounds++
	if err := r.recordAhead(ctx); err != nil {
		return false, err
	}
	if step := r.settings.opening(ctx); step != "" {
		if err := r.Step(ctx, step, r.settings.openNetwork); err != nil {
			return false, err
		}
	}
	if err := r.members.grow(ctx); err != nil {
		return false, err
	}
	if len(r.plan.Stages) > 0 {
		return true, r.runStages(ctx)
	}
	err := r.afterStages(ctx)
	return r.members.changed, err
}

func (r *run) runStages(ctx workflow.Context) error {
	for i := range r.plan.Stages {
		r.stage = i
		stage := r.plan.Stages[i].Stage
		r.stepName = fmt.Sprintf("stage %d: %s", i+1, describeStage(stage))
		if r.state.Rounds > 1 {
			r.stepName += fmt.Sprintf(" (attempt %d)", r.state.Rounds)
		}
		if err := r.runStage(ctx, stage); err != nil {
			return err
		}
		r.stagesDone = i + 1
	}
	return nil
}

// runStage runs a stage. New groups and other control planes are there before machines are replaced: the pods of those find
// room, and a flavor that is sold out does not hold up the groups.
func (r *run) runStage(ctx workflow.Context, stage plan.Stage) error {
	if stage.Kind == plan.StageMachines {
		start := func(ctx workflow.Context) error { return r.stages.awaitStart(ctx, stage) }
		if r.settings.createsFirst(ctx) {
			if err := r.createGroups(ctx, start); err != nil {
				return err
			}
		}
		if r.members.replacesFirst(ctx) {
			if err := r.replaceControlPlanes(ctx, start); err != nil {
				return err
			}
		}
	}
	return r.Step(ctx, r.stepName, func(ctx workflow.Context) error { return r.stages.runStage(ctx, stage) })
}

// createGroups creates new groups, and removes none.
func (r *run) createGroups(ctx workflow.Context, start func(workflow.Context) error) error {
	return r.Step(ctx, stepGroups, func(ctx workflow.Context) error {
		if err := start(ctx); err != nil {
			return err
		}
		return r.settings.createFirst(ctx)
	})
}

// replaceControlPlanes records of what control planes are made, and replaces those that are made of other settings.
func (r *run) replaceControlPlanes(ctx workflow.Context, start func(workflow.Context) error) error {
	return r.Step(ctx, stepReplace, func(ctx workflow.Context) error {
		if err := start(ctx); err != nil {
			return err
		}
		if machineSettings(r.Spec, cluster.ControlPlaneGroup) != machineSettings(r.resolved.Spec, cluster.ControlPlaneGroup) {
			if err := r.members.awaitFirstTurn(ctx); err != nil {
				return err
			}
			if err := r.settings.createFirst(ctx); err != nil {
				return err
			}
		}
		return r.members.finish(ctx)
	})
}

// afterStages applies the settings once all nodes are up to date. Control planes are replaced before that, since settings
// remove groups and the access of former administrators, and are reduced after it.
func (r *run) afterStages(ctx workflow.Context) error {
	if r.members.replacesFirst(ctx) {
		atOnce := func(workflow.Context) error { return nil }
		if r.settings.createsFirst(ctx) {
			if err := r.createGroups(ctx, atOnce); err != nil {
				return err
			}
		}
		if err := r.replaceControlPlanes(ctx, atOnce); err != nil {
			return err
		}
	}
	changes := r.members.pending(ctx) // before the record says so
	if r.hasSettings(ctx) {
		if err := r.Step(ctx, stepSettings, r.settings.commitOnly); err != nil {
			return err
		}
	}
	if changes {
		return r.Step(ctx, stepReplace, r.members.finish)
	}
	return nil
}

// hasSettings reports whether the record lacks the wanted spec, or groups or administrators have to change.
func (r *run) hasSettings(ctx workflow.Context) bool {
	return r.uncommitted() || r.settings.pending(ctx)
}

// maxIterations limits the iterations: the first does the work, the second updates nodes that have
// joined meanwhile. If nodes are still outdated then, an operator decides.
const maxIterations = 4

func describeStage(stage plan.Stage) string {
	switch stage.Kind {
	case plan.StageTalos:
		if stage.From.Talos == stage.To.Talos {
			return "Talos " + stage.To.Talos + " with other extensions"
		}
		return "Talos " + stage.From.Talos + " to " + stage.To.Talos
	case plan.StageKubernetes:
		return "Kubernetes " + stage.From.Kubernetes + " to " + stage.To.Kubernetes
	case plan.StageConfig:
		return "machine configs"
	case plan.StageMachines:
		return "machines with other settings"
	}
	return string(stage.Kind)
}
