package apply

import (
	"cmp"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// fixKind returns how the planned change takes back an earlier one. A change of versions is none: only a healthy cluster gets newer
// ones, and only the answers of all nodes withdraw one.
func (p *planner) fixKind() upgradeplan.FixKind {
	recorded, wanted := p.Cluster.Resolved.Record.Pinned.TalosVersion, p.Cluster.Resolved.Pinned.TalosVersion
	if len(p.PlanProgress.Plan.Stages) == 0 || p.PlanProgress.Plan.RaisesVersions() || plan.Newer(recorded, wanted) {
		return ""
	}
	return p.Cluster.Resolved.Fix
}

// fixFirst turns a plan that is refused for the health of the cluster into its corrective change, and checks that, if the plan has newer
// versions only for nodes that lag behind the record. They were skipped, rolled back, or in a group that was being removed. A later plan
// upgrades them.
func (p *planner) fixFirst(ctx workflow.Context) (bool, error) {
	rec, whole, back := p.Cluster.Resolved.Record, p.PlanProgress.Plan, cmp.Or(p.State.FixFirst, p.Cluster.Resolved.Fix)
	from, to := activities.VersionsOf(rec.Pinned), activities.VersionsOf(p.Cluster.Resolved.Pinned)
	if back == "" || from.Talos != to.Talos || from.Kubernetes != to.Kubernetes || !whole.RaisesVersions() ||
		!slices.ContainsFunc(whole.Refusals, p.isAboutHealth) {
		return false, nil
	}
	// While an upgrade of Talos holds its former image, the configs of upgraded nodes still name the former installer.
	configs := p.Cluster.Resolved.ConfigChanged || p.State.FixFirst != "" || p.drifted(to) && len(rec.Former.Images) == 0
	nodes := slices.DeleteFunc(slices.Clone(p.Cluster.Observed), func(n upgradeplan.UpgradeNode) bool { return slices.Contains(p.State.Skipped, n.Machine) })
	fix, behind := upgradeplan.PlanFix(from, to, nodes, configs, p.Cluster.Resolved.Rules, *p.Strategy)
	if len(fix.Stages) == 0 {
		return false, nil
	}
	p.PlanProgress.Plan, p.State.Fix, p.State.FixFirst, p.State.Lagging = fix, back, back, behind
	p.complete()
	_, err := p.check(ctx, false)
	if p.PlanOnly {
		p.PlanProgress.Plan = p.PlanProgress.Plan.Then(whole, behind, *p.Strategy)
	}
	return true, err
}

// isAboutHealth reports whether a refusal is only about the present health of the cluster.
func (p *planner) isAboutHealth(r plan.Refusal) bool {
	return r.Kind == plan.RefusedUnhealthy || r.Kind == plan.RefusedUnknown && p.Cluster.FindObserved(r.Field).Silent
}

// refuse returns the error for the refusals of the plan, after a text.
func (p *planner) refuse(text string) error {
	reason := fault.Unhealthy
	switch others := slices.DeleteFunc(slices.Clone(p.PlanProgress.Plan.Refusals), p.isAboutHealth); {
	case slices.ContainsFunc(others, func(r plan.Refusal) bool { return r.Lose == "" }):
		reason = ""
	case len(others) > 0:
		reason = fault.LocalVolumes // a source asks for the consent
	}
	return runbook.FailFor(fault.Unsafe, reason, "%s%s", text, Refusals(p.PlanProgress.Plan.Refusals))
}

// acceptUnhealthy turns the refusals about health into warnings in a corrective change. The checks of each node keep the quorum.
func (p *planner) acceptUnhealthy() {
	if p.State.Fix == "" {
		return
	}
	var left []plan.Refusal
	for _, r := range p.PlanProgress.Plan.Refusals {
		if !p.isAboutHealth(r) {
			left = append(left, r)
			continue
		}
		r.Reason = "accepted, because this change reverts or corrects an earlier one: " + r.Reason
		p.Warnings, p.State.Unhealthy = append(p.Warnings, r), append(p.State.Unhealthy, r.Field)
	}
	p.PlanProgress.Plan.Refusals = left
}

// Refusals joins the reasons of all refusals.
func Refusals(all []plan.Refusal) string {
	var out []string
	for _, r := range plan.Together(all) {
		out = append(out, r.Field+": "+r.Reason)
	}
	return strings.Join(out, "; ")
}
