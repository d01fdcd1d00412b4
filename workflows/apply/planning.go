package apply

import (
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// Steps before the first change.
const (
	stepResolve   = "resolve the change"
	stepObserve   = "read the versions of every node"
	stepPlan      = "plan"
	stepPreflight = "pre-flight"
)

// planner reads the state of the cluster, and decides what to change and whether that is safe.
type planner struct {
	*scope
	// losses are the volumes that the resets of the change destroy.
	losses []plan.Refusal

	settings *settings
	members  *membership
	removals *removals
	// name is that of the cluster, and change what is asked for.
	name   string
	change wire.UpgradeChange
	// override is what the input says about the strategy.
	override upgradeplan.StrategyOverride
	// failsIfRefused says that the refusals of a plan fail it, instead of being a part of its result.
	failsIfRefused bool
	// driftOnly refuses every stage. Nodes differ for a reason that the comparison of a source has not seen, such as a rollback since then.
	driftOnly bool
}

// isUnresolved reports whether the change is still to be resolved, which a run does once.
func (p *planner) isUnresolved(workflow.Context) bool { return p.Cluster.Resolved.SpecDigest == "" }

// resolve determines the versions to reach. All problems of the change are one error.
func (p *planner) resolve(ctx workflow.Context) error {
	change := p.change
	if p.State.Begun || p.State.KineRecorded || p.control.Continued {
		change.From = "" // an earlier run of this upgrade has changed the record
	}
	out, err := runbook.Call(ctx, &p.Book.Caller, p.Cluster.ConflictIsFinal("resolve versions and check the change"),
		runbook.A.Versions.ResolveUpgrade,
		versionact.ResolveUpgradeInput{
			Name: p.name, Change: change, Strategy: p.override.Strategy, Merges: !p.override.Replace, Cleared: p.override.Cleared, PlanOnly: p.PlanOnly,
		})
	if err != nil {
		return err
	}
	p.override.Replace = p.override.Replace || out.Merged
	out.ConfigChanged = out.ConfigChanged || p.Cluster.Resolved.ConfigChanged // nodes may still lack what the record has
	p.Cluster.Resolved, p.Book.Progress.Cluster, p.Book.Progress.Endpoint = out, out.Record.Ref, out.Record.Endpoint
	p.Book.Spec, *p.Strategy = out.Record.Spec, p.override.Over(out.Spec, out.Record)
	p.override = upgradeplan.Complete(*p.Strategy)
	p.control.Holds.Inherit(out.Record)
	p.Book.Spec.Cloud = out.Spec.Cloud // it may have other credentials
	if !p.State.Begun {                // later the record already has some of the changes
		p.State.Changes, p.State.RetriedAddons = out.Changes, plan.LeftAddons(out.Record, out.Spec)
	}
	p.Book.CloudContext = api.CloudContext{Account: out.Account, Capabilities: out.Capabilities, Timing: out.Timing}
	p.Book.BlocksOnRefusal = !p.Book.ReadsOnly // a run without the lock is never resumed
	p.Book.Phase(ctx, cluster.PhaseUpgrading)
	return nil
}

// observeAll reads the members of all groups and the versions of their nodes.
func (p *planner) observeAll(ctx workflow.Context) error {
	if p.Cluster.Resolved.Replaces && p.State.Rounds > 0 {
		// A group may have created machines of its former settings until it was told others.
		if err := p.resolve(ctx); err != nil {
			return err
		}
	}
	if err := p.removals.findEnded(ctx); err != nil {
		return err
	}
	if err := p.Book.AskGroups(ctx, p.Cluster.ReportingGroups()); err != nil {
		return err
	}
	if p.hasNoControlPlane() {
		return runbook.Fail(fault.Unsafe, "%s; %s", api.NoControlPlane, api.NoControlPlaneAdvice(p.Book.Ref().Name))
	}
	var err error
	final := upgradeplan.Stage{Kind: upgradeplan.StageConfig, To: activities.VersionsOf(p.Cluster.Resolved.Pinned)}
	if p.Cluster.Final, err = p.stages.ResolveStage(ctx, final); err != nil {
		return err
	}
	if len(p.Cluster.AddedGroups()) > 0 && p.settings.pending() {
		// Errors in their configs are reported before anything changes.
		if _, err := p.settings.resolveAllGroups(ctx, p.Cluster.Resolved.Spec); err != nil {
			return err
		}
	}
	for {
		if err := p.Cluster.ObserveFinal(ctx); err != nil {
			return err
		}
		if err := p.awaitNodeWork(ctx); err != nil {
			return err
		}
		silent := p.unreachableNodes()
		if silent == "" || !p.State.Begun {
			break
		}
		// Without an answer it is unknown whether these nodes run the new versions.
		wait := func(ctx workflow.Context) error { return p.control.WaitForOperator(ctx, "no answer from "+silent) }
		if err := p.Cluster.UntilOneLeaves(ctx, wait); err != nil {
			return err
		}
	}
	if p.State.From == (plan.Versions{}) {
		p.State.From = activities.VersionsOf(p.Cluster.Resolved.Record.Pinned)
	}
	p.Book.SetDetail(ctx, stepObserve, "%s", phrase.Count(len(p.Cluster.Observed), "node"))
	return nil
}

// hasNoControlPlane reports whether all control planes have lost their machines, or their group has none. A group that does not know its machines
// yet reports only with a failure, or while it is blocked.
func (p *planner) hasNoControlPlane() bool {
	v := p.Book.Groups[cluster.ControlPlaneGroup]
	if v == nil || !v.Full || len(v.Members) == 0 && (v.Failure != nil || v.Blocked != "") {
		return false
	}
	return !slices.ContainsFunc(v.Members, func(m api.MemberStatus) bool { return !m.HasNoMachine() })
}

// unreachableNodes names the nodes that did not answer.
func (p *planner) unreachableNodes() string {
	var out []string
	for _, n := range p.Cluster.Observed {
		if n.Problem != "" && !slices.Contains(p.State.Skipped, n.Machine) && !slices.Contains(p.State.Unreachable, n.Name) {
			out = append(out, n.Name+" ("+n.Problem+")")
		}
	}
	return strings.Join(out, ", ")
}

// makePlan decides which stages are needed, or refuses the upgrade.
func (p *planner) makePlan(ctx workflow.Context) error {
	from, to := activities.VersionsOf(p.Cluster.Resolved.Record.Pinned), activities.VersionsOf(p.Cluster.Resolved.Pinned)
	p.PlanProgress.Done = 0
	configs := p.Cluster.Resolved.ConfigChanged || p.State.NewIssuer || p.drifted(to)
	p.PlanProgress.Plan = upgradeplan.PlanUpgrade(from, to, p.Cluster.Observed, configs, p.Cluster.Resolved.Rules, *p.Strategy)
	if err := p.passOverUnreachable(ctx, from, to, configs); err != nil {
		return err
	}
	if p.isUnchecked() {
		p.State.Fix = p.fixKind()
	}
	p.complete()
	if p.driftOnly && len(p.PlanProgress.Plan.Stages) > 0 {
		return runbook.Fail(fault.Conflict, "drift correction does not change nodes, but they need: %s; to do that: %s",
			upgrade.DescribeStage(p.PlanProgress.Plan.Stages[0].Stage), remedy.CorrectDrift(remedy.File))
	}
	// Problems of single nodes are reported together with those of the pre-flight.
	if len(p.PlanProgress.Plan.Stages) == 0 {
		p.acceptSkipped()
		if len(p.PlanProgress.Plan.Refusals) > 0 && !p.PlanOnly {
			return p.refuse("")
		}
	}
	if p.isUnchecked() { // later plans only have what is left of this one
		p.Book.SetDetail(ctx, stepPlan, "%s", phrase.Count(len(p.PlanProgress.Plan.Stages), "stage"))
	}
	return nil
}

// isUnchecked reports whether the plan needs a pre-flight: nothing is changed yet, or only a fix that came before newer versions.
func (p *planner) isUnchecked() bool { return !p.State.Begun || p.State.FixFirst != "" }

// complete adds to a new plan what the run knows, takes skipped nodes out of it, and sorts the others.
func (p *planner) complete() {
	p.PlanProgress.Plan.Changes, p.PlanProgress.Plan.InPlace = p.State.Changes, reinstalledGroups(p.Cluster)
	p.PlanProgress.Plan.Refusals = append(p.PlanProgress.Plan.Refusals, p.members.talosRefusals()...)
	if !p.isUnchecked() { // otherwise the pre-flight follows, and finds them anew
		p.addEarlyConfigs()
	}
	for i := range p.PlanProgress.Plan.Stages {
		p.PlanProgress.Plan.Stages[i].Nodes = slices.DeleteFunc(p.PlanProgress.Plan.Stages[i].Nodes, func(n upgradeplan.RolloutNode) bool {
			return slices.Contains(p.State.Skipped, n.Machine)
		})
		if p.State.Fix != "" {
			upgradeplan.BrokenFirst(p.PlanProgress.Plan.Stages[i].Nodes, p.Cluster.Observed)
		}
	}
	p.PlanProgress.Plan.Stages = slices.DeleteFunc(p.PlanProgress.Plan.Stages, func(l upgradeplan.StagePlan) bool {
		return p.State.Rounds > 0 && len(l.Nodes) == 0
	})
}

// addEarlyConfigs adds to the plan the stages that the pre-flight has asked for.
func (p *planner) addEarlyConfigs() {
	p.PlanProgress.Plan = p.PlanProgress.Plan.WithEarlyConfigs(p.State.Early, activities.VersionsOf(p.Cluster.Resolved.Record.Pinned),
		p.changedNodes(), *p.Strategy)
}

// acceptSkipped drops the refusals for skipped nodes whose state is not known.
func (p *planner) acceptSkipped() {
	left := slices.DeleteFunc(slices.Clone(p.PlanProgress.Plan.Refusals), func(r plan.Refusal) bool {
		return r.Kind == plan.RefusedUnknown && slices.Contains(p.State.Skipped, p.Cluster.FindObserved(r.Field).Machine)
	})
	if len(left) < len(p.PlanProgress.Plan.Refusals) && p.State.Begun {
		p.PlanProgress.Plan.Refusals = left
	}
}

// drifted reports whether nodes have the wanted versions and another config than the record
// renders.
func (p *planner) drifted(to plan.Versions) bool {
	return p.State.Rounds == 0 && slices.ContainsFunc(p.Cluster.Observed, func(n upgradeplan.UpgradeNode) bool {
		return n.Problem == "" && n.Talos == to.Talos && n.Kubelet == to.Kubernetes && n.ConfigSHA256 != n.WantSHA256
	})
}

// preflight checks for all known problems before anything changes. It runs again only between a fix and newer versions.
func (p *planner) preflight(ctx workflow.Context) error {
	if len(p.PlanProgress.Plan.Stages) == 0 || !p.isUnchecked() {
		return nil
	}
	p.State.Unhealthy, p.State.Lagging = nil, nil
	first, err := p.configsComeFirst(ctx)
	if err == nil {
		p.State.Early, err = p.check(ctx, first)
	}
	if err != nil {
		return err
	}
	p.addEarlyConfigs()
	fixes, err := p.fixFirst(ctx)
	if err != nil {
		return err
	}
	fixes = fixes || p.fixUnderway()
	p.acceptUnhealthy()
	p.adviseWayOut()
	switch n := len(p.PlanProgress.Plan.Refusals); {
	case n == 0 || p.PlanOnly:
	case p.State.Begun:
		return p.refuse(phrase.Count(n, "problem") + " before nodes with older versions are upgraded: ")
	default:
		return p.refuse(phrase.Count(n, "problem") + ", nothing was changed: ")
	}
	if !fixes {
		p.State.FixFirst = ""
	}
	p.Book.SetDetail(ctx, stepPreflight, "%s", phrase.Count(len(p.Warnings), "warning"))
	return nil
}

// check adds the problems of the cluster to the refusals of the plan, except those of nodes that an operator has skipped since the last.
// It returns the changes of configs that have to come early.
func (p *planner) check(ctx workflow.Context, configsFirst bool) ([]upgradeplan.EarlyConfig, error) {
	drained := p.PlanProgress.Plan.DrainedNodes()
	for _, l := range p.PlanProgress.Plan.Stages {
		if p.State.Fix == "" { // a corrective change fixes the nodes that it can before a budget blocks it
			drained = append(drained, l.Rebooted()...)
		}
	}
	strategy := *p.Strategy
	if !p.PlanProgress.Plan.MayInterruptAPI(p.Cluster.Observed) {
		strategy.SingleControlPlane = true // there is no outage to consent to
	}
	_, leaving := p.members.failedAdditions()
	leaving = append(leaving, leavingFirst(p.members)...)
	nodes := p.Cluster.Targets(func(m api.MemberStatus) bool {
		return !p.Cluster.IsLeftOut(m.ID) && !slices.Contains(leaving, m.Name) && !slices.Contains(p.State.Unreachable, m.Name)
	})
	out, err := p.Book.CheckUpgrade(ctx, p.Book.Waiting("pre-flight checks", p.Book.Timing().Joined),
		preflight.CheckUpgradeInput{
			Ref: p.Book.Ref(), Nodes: nodes, Stages: p.PlanProgress.Plan.Steps(), Last: p.Cluster.Final, Strategy: strategy, Groups: p.groupProblems(),
			Grows: p.members.lacksControlPlanes(ctx), Leaving: leaving, Dead: slices.Concat(p.State.Unreachable, lostPlanes(p.members)), Drained: drained,
			Runs: upgradeplan.LowestByGroup(p.Cluster.Observed), ConfigsFirst: configsFirst,
		})
	if err != nil {
		return nil, err
	}
	if out.Corrects && p.State.Fix == "" {
		p.Cluster.Resolved.Fix = upgradeplan.Corrects
		p.State.Fix = p.fixKind()
	}
	if !p.State.Begun {
		p.Warnings = slices.Clone(p.losses)
	}
	for _, w := range slices.Concat(out.Warnings, p.failingMachines(), p.unreachableWarnings()) {
		if !slices.Contains(p.Warnings, w) {
			p.Warnings = append(p.Warnings, w)
		}
	}
	known := p.PlanProgress.Plan.Refusals
	for _, problem := range p.Cluster.WithoutDeparted(ctx, out.Problems) {
		if !slices.ContainsFunc(known, func(r plan.Refusal) bool { return r.Field == problem.Field && r.Kind == plan.RefusedUnknown }) {
			p.PlanProgress.Plan.Refusals = append(p.PlanProgress.Plan.Refusals, problem)
		}
	}
	p.PlanProgress.Plan.Refusals = slices.DeleteFunc(p.PlanProgress.Plan.Refusals, func(r plan.Refusal) bool {
		return p.State.Begun && slices.Contains(p.State.Skipped, p.Cluster.FindObserved(r.Field).Machine)
	})
	return out.Early, nil
}

// groupProblems are the problems of groups that prevent an upgrade, which needs leases for their
// members.
func (p *planner) groupProblems() []plan.Refusal {
	var out []plan.Refusal
	for _, name := range p.Book.GroupNames() {
		if !p.Cluster.IsWanted(name) {
			continue // the group is being removed
		}
		v := p.Book.Groups[name]
		add := func(format string, args ...any) {
			out = append(out, plan.Refusal{Field: name, Reason: fmt.Sprintf(format, args...)})
		}
		changes := name == cluster.ControlPlaneGroup && p.members.changesControlPlanes() // which may be the fix
		isLost := name == cluster.ControlPlaneGroup && v.Failure != nil && slices.Contains(lostPlanes(p.members), v.Failure.Machine)
		switch {
		case isLost && !p.PlanProgress.Plan.IsForWorkers():
			add("%s has no machine; replace it with: %s", v.Failure.Machine, remedy.Replace(p.Book.Ref().Name, v.Failure.Machine))
		case v.Failure != nil && !changes && !isLost:
			add("the group fails: %s; fix the cause and run: %s, or reduce its size",
				v.Failure.Kind.After(v.Failure.Message), remedy.ResumeGroup(p.Book.Ref().Name, name))
			out[len(out)-1].Kind = plan.RefusedUnhealthy
		case v.Blocked != "":
			add("the group is blocked: %s", v.Blocked)
		case v.Paused != "":
			add("the group is paused (%s); resume it first: %s", v.Paused, remedy.ResumeGroup(p.Book.Ref().Name, name))
		}
	}
	return out
}

// failingMachines warns of groups with failed machines. The upgrade may be the fix, so it is not
// refused.
func (p *planner) failingMachines() []plan.Refusal {
	var out []plan.Refusal
	for _, name := range p.Book.GroupNames() {
		n, why := 0, ""
		for _, m := range p.Book.Groups[name].Members {
			if m.Phase == api.MemberFailed && p.Cluster.IsWanted(name) {
				n, why = n+1, m.Note
			}
		}
		if n > 0 {
			out = append(out, plan.Refusal{
				Field:  name,
				Reason: fmt.Sprintf("%s of the group failed: %s; see: %s", phrase.Count(n, "machine"), why, remedy.Group(p.Book.Ref().Name, name)),
			})
		}
	}
	return out
}
