package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// scope is what all objects of a change share.
type scope struct {
	*upgrade.Scope
	control *upgrade.Control
	stages  *upgrade.Stages
	outcome outcome
}

// change is the change of a cluster that exists: its loop, and the objects that do the work of its phases.
type change struct {
	*scope
	name string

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

// newChange makes the objects of a change. The planner completes the strategy of the input from the spec. nextRun
// continues the workflow as new; a plan needs none.
func newChange(ctx workflow.Context, in *api.UpgradeInput, nextRun func(workflow.Context, *api.UpgradeState) error) *change {
	book := &runbook.Runbook{Caller: runbook.Caller{Cancelled: func() bool { return ctx.Err() != nil }}}
	s := &scope{Scope: &upgrade.Scope{
		Book: book, Cluster: &upgrade.Cluster{Book: book, Lose: in.Lose}, PlanProgress: &upgrade.PlanProgress{}, State: &api.UpgradeState{},
		Strategy: &in.Strategy, PlanOnly: in.PlanOnly,
	}}
	if in.State != nil { // an earlier run left it
		*s.State = *in.State
	}
	s.control = &upgrade.Control{
		Scope: s.Scope, Continued: in.State != nil, NextRun: nextRun,
		Replace: func(ctx workflow.Context, node string, lose live.LossConsent) (api.ReplaceNodeResult, bool, error) {
			return repair.ReplaceWithin(ctx, book, s.Cluster.ReportingGroups(), node, lose)
		},
	}
	c := &change{scope: s, name: in.Cluster, first: &firstNodes{s}, gates: &gates{s}, network: &network{s}, replacing: &replacements{s}}
	c.addons = &releases{scope: s, removeAll: in.Prune, remove: in.RemoveAddons}
	c.manifests = &manifests{scope: s, addons: c.addons, gates: c.gates, mayPrune: in.Prune}
	s.stages = &upgrade.Stages{Scope: s.Scope, Control: s.control, ApplyObjects: c.manifests.apply}
	c.settings = &settings{scope: s, network: c.network, drains: &drains{s}}
	c.members = &membership{scope: s, drains: &drains{s}, hasFile: in.Spec != nil}
	c.removals = &removals{scope: s, members: c.members}
	c.sizes = &sizes{scope: s, confirmed: in.Shrink && !in.PlanOnly, only: in.ShrinkGroups}
	c.unfinished = &unfinished{scope: s, manifests: c.manifests, addons: c.addons, network: c.network}
	c.round = &round{scope: s, manifests: c.manifests, members: c.members, settings: c.settings}
	c.planner = &planner{
		scope: s, settings: c.settings, members: c.members, removals: c.removals, name: in.Cluster, change: in.UpgradeChange,
		override: overrideOf(ctx, in), failsIfRefused: failsIfRefused(ctx),
	}
	c.roles = cloudRoles{scope: s, planner: c.planner, addons: c.addons}
	c.database = &database{scope: s, planner: c.planner}
	c.reporter = &reporter{scope: s, manifests: c.manifests, members: c.members, sizes: c.sizes}
	return c
}

// overrideOf returns what an input says about the strategy, whoever has sent it. Only that of the run before is merged already, and may
// leave out what is false or empty.
func overrideOf(ctx workflow.Context, in *api.UpgradeInput) upgradeplan.StrategyOverride {
	continued := in.State != nil && workflow.GetInfo(ctx).ContinuedExecutionRunID != "" // a copied input has a state, too
	if !in.ReplaceStrategy && continued {
		return upgradeplan.Complete(in.Strategy)
	}
	return in.Override(in.Strategy)
}

// begin makes the run visible, with the steps of the plan as pending. Those of later phases appear when they begin.
func (c *change) begin(ctx workflow.Context, kind string, all phases) error {
	if err := c.Book.Begin(ctx, kind, cluster.Ref{Name: c.name}, cluster.PhaseUpgrading, all.steps(planning)); err != nil {
		return err
	}
	return workflow.SetQueryHandler(ctx, api.QueryUpgrade, c.reporter.status)
}

// run plans and changes under the control of operators, and ends with the report.
func (c *change) run(ctx workflow.Context, all phases) (api.UpgradeResult, error) {
	if err := c.begin(ctx, api.TypeRollingUpgrade, all); err != nil {
		return api.UpgradeResult{}, err
	}
	c.Book.Page = c.control.Page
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
		case err != nil && c.State.Begun && ctx.Err() == nil && runbook.KindOf(err) != "" && !workflow.IsContinueAsNewError(err):
			if err := c.control.WaitForOperator(ctx, runbook.MessageOf(err)); err != nil {
				return err
			}
			c.State.Rounds = 1
		case err != nil || !left:
			return err
		}
	}
}

// iterate reads the state of all nodes, plans, and changes. It reports whether another iteration has to search for nodes
// that have joined meanwhile; if not, it concludes.
func (c *change) iterate(ctx workflow.Context, all phases) (bool, error) {
	c.PlanProgress.ForgetNodes()
	c.members.changed = false
	if err := all.run(ctx, c.Book, planning); err != nil || c.PlanOnly {
		return false, c.planner.resizeDespite(ctx, err)
	}
	planned := c.Cluster.ReportingGroups()
	if err := all.run(ctx, c.Book, changing); err != nil || c.round.hasStages(ctx) || c.members.changed {
		return true, err
	}
	if again, err := c.replacing.awaitJoining(ctx, planned); again || err != nil {
		return true, err
	}
	if again, err := c.roles.publish(ctx); again || err != nil {
		return true, err
	}
	return false, all.run(ctx, c.Book, concluding)
}
