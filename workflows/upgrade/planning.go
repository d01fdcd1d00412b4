package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// planner reads the state of the cluster, and decides what to change and whether that is safe.
type planner struct {
	*upgrade
	control  *control
	settings *settings
	stages   *stages
}

// resolve determines the versions to reach. All problems of the change are one error.
func (p *planner) resolve(ctx workflow.Context) error {
	change := p.in.UpgradeChange
	if p.state.Begun {
		change.From = "" // an earlier run of this upgrade has changed the record
	}
	out, err := runbook.Call(ctx, &p.Caller, p.conflictIsFinal("resolve versions and check the change"), runbook.AVersions.ResolveUpgrade,
		activities.ResolveUpgradeInput{Name: p.in.Cluster, Change: change, Strategy: p.in.Strategy, PlanOnly: p.in.PlanOnly})
	if err != nil {
		return err
	}
	out.ConfigChanged = out.ConfigChanged || p.resolved.ConfigChanged // nodes may still lack what the record has
	p.resolved, p.Progress.Cluster, p.Progress.Endpoint = out, out.Record.Ref, out.Record.Endpoint
	p.Spec, p.in.Strategy = out.Record.Spec, plan.StrategyOf(p.in.Strategy, out.Spec)
	p.Spec.Cloud = out.Spec.Cloud // it may have other credentials
	if !p.state.Begun {           // later the record already has some of the changes
		p.state.Changes, p.state.Again = out.Changes, activities.LeftAddons(out.Record, out.Spec)
	}
	p.CloudContext, p.BlocksOnRefusal = api.CloudContext{Account: out.Account, Capabilities: out.Capabilities, Timing: out.Timing}, true
	p.Phase(ctx, cluster.PhaseUpgrading)
	return nil
}

// observeAll reads the members of all groups and the versions of their nodes.
func (p *planner) observeAll(ctx workflow.Context) error {
	if p.resolved.Replaces && p.state.Rounds > 0 {
		// A group may have created machines of its former settings until it was told others.
		if err := p.resolve(ctx); err != nil {
			return err
		}
	}
	if err := p.AskGroups(ctx, p.reportingGroups()); err != nil {
		return err
	}
	if p.hasNoControlPlane(ctx) {
		return runbook.Fail(fault.Unsafe, "%s; %s", api.NoControlPlane, api.NoControlPlaneAdvice(p.Ref().Name))
	}
	var err error
	if p.finalStage, err = p.stages.resolveStage(ctx, plan.Stage{Kind: plan.StageConfig, To: activities.VersionsOf(p.resolved.Pinned)}); err != nil {
		return err
	}
	if len(p.addedGroups()) > 0 && p.settings.pending(ctx) {
		// Errors in their configs are reported before anything changes.
		if _, err := p.settings.resolveAllGroups(ctx, p.resolved.Spec); err != nil {
			return err
		}
	}
	for {
		if p.observed, err = p.observe(ctx, &p.finalStage); err != nil {
			return err
		}
		silent := p.unreachableNodes()
		if silent == "" || !p.state.Begun {
			break
		}
		// Without an answer it is unknown whether these nodes run the new versions.
		if err := p.control.waitForOperator(ctx, "no answer from "+silent); err != nil {
			return err
		}
	}
	if p.state.From == (plan.Versions{}) {
		p.state.From = activities.VersionsOf(p.resolved.Record.Pinned)
	}
	p.SetDetail(ctx, stepObserve, "%s", count(len(p.observed), "node"))
	return nil
}

// hasNoControlPlane reports whether all control planes have lost their machines, or their group has none. A group that does not know its machines
// yet reports only with a failure, or while it is blocked.
func (p *planner) hasNoControlPlane(ctx workflow.Context) bool {
	v := p.Groups[cluster.ControlPlaneGroup]
	if v == nil || !v.Full || len(v.Members) == 0 && (v.Failure != nil || v.Blocked != "") ||
		slices.ContainsFunc(v.Members, func(m api.MemberStatus) bool { return !m.HasNoMachine() }) {
		return false
	}
	return workflow.GetVersion(ctx, changeNoControlPlane, workflow.DefaultVersion, 1) >= 1
}

// unreachableNodes names the nodes that did not answer.
func (p *planner) unreachableNodes() string {
	var out []string
	for _, n := range p.observed {
		if n.Problem != "" && !slices.Contains(p.state.Skipped, n.Machine) {
			out = append(out, n.Name+" ("+n.Problem+")")
		}
	}
	return strings.Join(out, ", ")
}

// makePlan decides which stages are needed, or refuses the upgrade.
func (p *planner) makePlan(ctx workflow.Context) error {
	from, to := activities.VersionsOf(p.resolved.Record.Pinned), activities.VersionsOf(p.resolved.Pinned)
	if plan.Newer(from.Kubernetes, to.Kubernetes) && !neverDown(ctx) {
		from.Kubernetes = to.Kubernetes // older runs were refused only by what nodes run
	}
	p.stagesDone = 0
	p.plan = plan.PlanUpgrade(from, to, p.observed, p.resolved.ConfigChanged || p.drifted(to), p.resolved.Rules, p.in.Strategy)
	p.plan.Changes = p.state.Changes
	if !p.state.Begun {
		p.state.Back = p.wayBack()
	}
	p.plan.Refusals = append(p.plan.Refusals, p.talosRefusals(ctx)...)
	for i := range p.plan.Stages {
		p.plan.Stages[i].Nodes = slices.DeleteFunc(p.plan.Stages[i].Nodes, func(n plan.RolloutNode) bool { return slices.Contains(p.state.Skipped, n.Machine) })
		if p.state.Back != "" {
			plan.BrokenFirst(p.plan.Stages[i].Nodes, p.observed)
		}
	}
	p.plan.Stages = slices.DeleteFunc(p.plan.Stages, func(l plan.StagePlan) bool { return p.state.Rounds > 0 && len(l.Nodes) == 0 })
	// Problems of single nodes are reported together with those of the pre-flight.
	if len(p.plan.Stages) == 0 {
		p.acceptSkipped(ctx)
		if len(p.plan.Refusals) > 0 && !p.in.PlanOnly {
			return p.refuse("")
		}
	}
	p.SetDetail(ctx, stepPlan, "%s", count(len(p.plan.Stages), "stage"))
	return nil
}

// acceptSkipped drops the refusals for skipped nodes whose state is not known.
func (p *planner) acceptSkipped(ctx workflow.Context) {
	left := slices.DeleteFunc(slices.Clone(p.plan.Refusals), func(r plan.Refusal) bool {
		return r.Kind == plan.RefusedUnknown && slices.Contains(p.state.Skipped, p.findObserved(r.Field).Machine)
	})
	if len(left) < len(p.plan.Refusals) && p.state.Begun && workflow.GetVersion(ctx, changeSkipSilent, workflow.DefaultVersion, 1) >= 1 {
		p.plan.Refusals = left
	}
}

// drifted reports whether nodes have the wanted versions and another config than the record
// renders.
func (p *planner) drifted(to plan.Versions) bool {
	return p.state.Rounds == 0 && slices.ContainsFunc(p.observed, func(n plan.UpgradeNode) bool {
		return n.Problem == "" && n.Talos == to.Talos && n.Kubelet == to.Kubernetes && n.ConfigSHA256 != n.WantSHA256
	})
}

// preflight checks for all known problems before anything changes. It does not run again after the
// first change.
func (p *planner) preflight(ctx workflow.Context) error {
	if len(p.plan.Stages) == 0 || p.state.Begun {
		return nil
	}
	var stages []plan.Stage
	changesControlPlane := false
	for _, l := range p.plan.Stages {
		stages = append(stages, l.Stage)
		if slices.ContainsFunc(l.Nodes, func(n plan.RolloutNode) bool { return n.Role == cluster.RoleControlPlane }) {
			changesControlPlane = true
		}
	}
	strategy := p.in.Strategy
	// An outage of the Kubernetes API needs consent only if a control plane is changed.
	if !changesControlPlane {
		strategy.SingleControlPlane = true
	}
	nodes := p.targets(func(m api.MemberStatus) bool { return !p.isLeftOut(m.ID) })
	out, err := runbook.Call(ctx, &p.Caller, p.Waiting("pre-flight checks", p.Timing().Joined), runbook.APreflight.CheckUpgrade,
		activities.CheckUpgradeInput{
			Ref: p.Ref(), Nodes: nodes, Stages: stages, Last: p.finalStage, Strategy: strategy, Groups: p.groupProblems(),
			Grows: p.lacksControlPlanes(ctx), Drained: p.plan.DrainedNodes(),
		})
	if err != nil {
		return err
	}
	p.warnings = append(out.Warnings, p.failingMachines()...)
	known := p.plan.Refusals
	for _, problem := range out.Problems {
		if !slices.ContainsFunc(known, func(r plan.Refusal) bool { return r.Field == problem.Field && r.Kind == plan.RefusedUnknown }) {
			p.plan.Refusals = append(p.plan.Refusals, problem)
		}
	}
	p.acceptUnhealthy()
	if n := len(p.plan.Refusals); n > 0 && !p.in.PlanOnly {
		return p.refuse(count(n, "problem") + ", nothing was changed: ")
	}
	p.SetDetail(ctx, stepPreflight, "%s", count(len(p.warnings), "warning"))
	return nil
}

// groupProblems are the problems of groups that prevent an upgrade, which needs leases for their
// members.
func (p *planner) groupProblems() []plan.Refusal {
	var out []plan.Refusal
	for _, name := range p.GroupNames() {
		if !p.isWanted(name) {
			continue // the group is being removed
		}
		v := p.Groups[name]
		add := func(format string, args ...any) {
			out = append(out, plan.Refusal{Field: name, Reason: fmt.Sprintf(format, args...)})
		}
		changes := name == cluster.ControlPlaneGroup && p.changesControlPlanes() // which may be the cure
		switch {
		case v.Failure != nil && !changes:
			add("the group fails: %s (%s); fix the cause, or reduce its size", v.Failure.Message, v.Failure.Kind)
			out[len(out)-1].Kind = plan.RefusedUnhealthy
		case v.Blocked != "":
			add("the group is blocked: %s", v.Blocked)
		case v.Paused != "":
			add("the group is paused (%s); resume it first: ichor resume %s/%s", v.Paused, p.Ref().Name, name)
		}
	}
	return out
}

// failingMachines warns of groups with failed machines. The upgrade may be the fix, so it is not
// refused.
func (p *planner) failingMachines() []plan.Refusal {
	var out []plan.Refusal
	for _, name := range p.GroupNames() {
		n, why := 0, ""
		for _, m := range p.Groups[name].Members {
			if m.Phase == api.MemberFailed && p.isWanted(name) {
				n, why = n+1, m.Note
			}
		}
		if n > 0 {
			out = append(out, plan.Refusal{
				Field:  name,
				Reason: fmt.Sprintf("%s of the group failed: %s; see: ichor group %s/%s", count(n, "machine"), why, p.Ref().Name, name),
			})
		}
	}
	return out
}
