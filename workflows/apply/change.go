package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// change is the change of a cluster that exists: its loop, and the objects that do the work of its phases.
type change struct {
	name         string
	planOnly     bool
	book         *runbook.Runbook
	planProgress *upgrade.PlanProgress
	state        *api.UpgradeState
	control      *upgrade.Control
	stages       *upgrade.Stages

	addons     *releases
	database   *database
	first      *firstNodes
	gates      *gates
	manifests  *manifests
	members    *membership
	network    *network
	planner    *planner
	removals   *removals
	reporter   *reporter
	replacing  *replacements
	roles      cloudRoles
	round      *round
	settings   *settings
	sizes      *sizes
	unfinished *unfinished
}

// newChange gives each object of a change what it needs. The planner completes the strategy of the input from the spec. nextRun
// continues the workflow as new; a plan needs none.
func newChange(ctx workflow.Context, in *api.UpgradeInput, nextRun func(workflow.Context, *api.UpgradeState) error) *change {
	book := &runbook.Runbook{Caller: runbook.Caller{Cancelled: func() bool { return ctx.Err() != nil }}}
	known, planProgress, state, strategy, out := &upgrade.Cluster{Book: book}, &upgrade.PlanProgress{}, &api.UpgradeState{}, &in.Strategy, &outcome{}
	known.Lose = in.Lose
	if in.State != nil { // an earlier run left it
		*state = *in.State
	}
	control := &upgrade.Control{
		Book: book, Cluster: known, PlanProgress: planProgress, State: state, Strategy: strategy, PlanOnly: in.PlanOnly, Continued: in.State != nil,
		NextRun: nextRun,
		Replace: func(ctx workflow.Context, node string, lose live.LossConsent) (api.ReplaceNodeResult, bool, error) {
			return repair.ReplaceWithin(ctx, book, known.ReportingGroups(), node, lose)
		},
	}
	drain := &drains{book: book, cluster: known, strategy: strategy, warnings: &out.warnings}

	c := &change{name: in.Cluster, planOnly: in.PlanOnly, book: book, planProgress: planProgress, state: state, control: control}
	c.first = &firstNodes{book: book, cluster: known, planOnly: in.PlanOnly}
	c.gates = &gates{book: book, state: state, strategy: strategy}
	c.addons = &releases{book: book, cluster: known, state: state, outcome: out, removeAll: in.Prune, remove: in.RemoveAddons}
	c.manifests = &manifests{book: book, cluster: known, state: state, outcome: out, addons: c.addons, gates: c.gates, mayPrune: in.Prune}
	c.stages = &upgrade.Stages{
		Book: book, Cluster: known, PlanProgress: planProgress, State: state, Strategy: strategy, Control: control, Warnings: &out.warnings,
		ApplyObjects: c.manifests.apply,
	}
	c.network = &network{book: book, cluster: known, planProgress: planProgress, state: state, control: control, stages: c.stages}
	c.settings = &settings{book: book, cluster: known, state: state, control: control, stages: c.stages, network: c.network, drains: drain}
	c.members = &membership{
		book: book, cluster: known, planProgress: planProgress, state: state, strategy: strategy, control: control, stages: c.stages, drains: drain,
		hasFile: in.Spec != nil,
	}
	c.removals = &removals{book: book, cluster: known, members: c.members, outcome: out}
	c.sizes = &sizes{
		book: book, cluster: known, state: state, strategy: strategy, control: control, outcome: out,
		confirmed: in.Shrink && !in.PlanOnly, only: in.ShrinkGroups,
	}
	c.unfinished = &unfinished{cluster: known, planProgress: planProgress, state: state, stages: c.stages, manifests: c.manifests, addons: c.addons}
	c.replacing = &replacements{book: book, cluster: known, state: state, strategy: strategy, outcome: out}
	c.round = &round{
		book: book, cluster: known, planProgress: planProgress, state: state, stages: c.stages,
		manifests: c.manifests, members: c.members, settings: c.settings,
	}
	c.planner = &planner{
		book: book, cluster: known, planProgress: planProgress, state: state, strategy: strategy, control: control, stages: c.stages,
		settings: c.settings, members: c.members, removals: c.removals, outcome: out, name: in.Cluster, change: in.UpgradeChange, planOnly: in.PlanOnly,
		override: overrideOf(ctx, in), failsIfRefused: failsIfRefused(ctx),
	}
	c.roles = cloudRoles{book: book, cluster: known, planner: c.planner, addons: c.addons, outcome: out}
	c.database = &database{
		book: book, cluster: known, planProgress: planProgress, state: state, strategy: strategy, control: control, planner: c.planner, outcome: out,
	}
	c.reporter = &reporter{
		book: book, cluster: known, planProgress: planProgress, state: state, control: control, manifests: c.manifests, members: c.members, sizes: c.sizes,
		outcome: out, planOnly: in.PlanOnly,
	}
	return c
}

// begin makes the run visible, with the steps of the plan as pending. Those of later phases appear when they begin.
func (c *change) begin(ctx workflow.Context, kind string, all phases) error {
	if err := c.book.Begin(ctx, kind, cluster.Ref{Name: c.name}, cluster.PhaseUpgrading, all.steps(planning)); err != nil {
		return err
	}
	return workflow.SetQueryHandler(ctx, api.QueryUpgrade, c.reporter.status)
}

// run plans and changes under the control of operators, and ends with the report.
func (c *change) run(ctx workflow.Context, all phases) (api.UpgradeResult, error) {
	if err := c.begin(ctx, api.TypeRollingUpgrade, all); err != nil {
		return api.UpgradeResult{}, err
	}
	c.book.Page = c.control.Page
	if err := c.control.Handle(ctx); err != nil {
		return api.UpgradeResult{}, err
	}
	err := c.planner.verdict(c.loop(ctx, all))
	if err == nil {
		c.control.Holds.Succeeded()
	}
	c.flush(ctx, err)
	return c.reporter.finish(ctx, err)
}

// flush records the pause and the soak before a run ends with an error, or without. One that continues as new must not yield any more.
func (c *change) flush(ctx workflow.Context, err error) {
	if !workflow.IsContinueAsNewError(err) {
		c.control.Holds.Flush(ctx)
	}
}

// loop repeats iterate until nothing is left to do. After the first change a failure waits for
// an operator instead of ending the run.
func (c *change) loop(ctx workflow.Context, all phases) error {
	for {
		left, err := c.iterate(ctx, all)
		switch {
		case err != nil && c.state.Begun && ctx.Err() == nil && runbook.KindOf(err) != "" && !workflow.IsContinueAsNewError(err):
			if err := c.control.WaitForOperator(ctx, runbook.MessageOf(err)); err != nil {
				return err
			}
			c.state.Rounds = 1
		case err != nil || !left:
			return err
		}
	}
}

// iterate reads the state of all nodes, plans, and changes. It reports whether another iteration has to search for nodes
// that have joined meanwhile; if not, it concludes.
func (c *change) iterate(ctx workflow.Context, all phases) (bool, error) {
	c.planProgress.ForgetNodes()
	c.members.changed = false
	if err := all.run(ctx, c.book, planning); err != nil || c.planOnly {
		return false, c.planner.resizeDespite(ctx, err)
	}
	planned := c.replacing.cluster.ReportingGroups()
	if err := all.run(ctx, c.book, changing); err != nil || c.round.hasStages(ctx) || c.members.changed {
		return true, err
	}
	if again, err := c.replacing.awaitJoining(ctx, planned); again || err != nil {
		return true, err
	}
	if again, err := c.roles.publish(ctx); again || err != nil {
		return true, err
	}
	return false, all.run(ctx, c.book, concluding)
}
