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

// wayBack returns how the planned change takes back an earlier one. A change of versions is none: only a healthy cluster gets newer
// ones, and only the answers of all nodes withdraw one.
func (p *planner) wayBack() upgradeplan.WayBack {
	recorded, wanted := p.cluster.Resolved.Record.Pinned.TalosVersion, p.cluster.Resolved.Pinned.TalosVersion
	if len(p.course.Plan.Stages) == 0 || p.course.Plan.RaisesVersions() || plan.Newer(recorded, wanted) {
		return ""
	}
	return p.cluster.Resolved.Back
}

// cureFirst turns a plan that is refused for the health of the cluster into its way back, and checks that, if the plan has newer
// versions only for nodes that lag behind the record. They were skipped, rolled back, or in a group that was being removed. A later plan
// upgrades them.
func (p *planner) cureFirst(ctx workflow.Context) (bool, error) {
	rec, whole, back := p.cluster.Resolved.Record, p.course.Plan, cmp.Or(p.state.Cure, p.cluster.Resolved.Back)
	from, to := activities.VersionsOf(rec.Pinned), activities.VersionsOf(p.cluster.Resolved.Pinned)
	if back == "" || from.Talos != to.Talos || from.Kubernetes != to.Kubernetes || !whole.RaisesVersions() ||
		!slices.ContainsFunc(whole.Refusals, p.isAboutHealth) {
		return false, nil
	}
	// While an upgrade of Talos holds its former image, the configs of upgraded nodes still name the former installer.
	configs := p.cluster.Resolved.ConfigChanged || p.state.Cure != "" || p.drifted(to) && len(rec.Former.Images) == 0
	nodes := slices.DeleteFunc(slices.Clone(p.cluster.Observed), func(n upgradeplan.UpgradeNode) bool { return slices.Contains(p.state.Skipped, n.Machine) })
	cure, behind := upgradeplan.PlanCure(from, to, nodes, configs, p.cluster.Resolved.Rules, *p.strategy)
	if len(cure.Stages) == 0 {
		return false, nil
	}
	p.course.Plan, p.state.Back, p.state.Cure, p.state.Behind = cure, back, back, behind
	p.complete()
	_, err := p.check(ctx, false)
	if p.planOnly {
		p.course.Plan = p.course.Plan.Then(whole, behind, *p.strategy)
	}
	return true, err
}

// isAboutHealth reports whether a refusal is only about the present health of the cluster.
func (p *planner) isAboutHealth(r plan.Refusal) bool {
	return r.Kind == plan.RefusedUnhealthy || r.Kind == plan.RefusedUnknown && p.cluster.FindObserved(r.Field).Silent
}

// refuse returns the error for the refusals of the plan, after a text.
func (p *planner) refuse(text string) error {
	reason := fault.Unhealthy
	switch others := slices.DeleteFunc(slices.Clone(p.course.Plan.Refusals), p.isAboutHealth); {
	case slices.ContainsFunc(others, func(r plan.Refusal) bool { return r.Lose == "" }):
		reason = ""
	case len(others) > 0:
		reason = fault.LocalVolumes // a source asks for the consent
	}
	return runbook.FailFor(fault.Unsafe, reason, "%s%s", text, Refusals(p.course.Plan.Refusals))
}

// acceptUnhealthy turns the refusals about health into warnings on a way back. The checks of each node keep the quorum.
func (p *planner) acceptUnhealthy() {
	if p.state.Back == "" {
		return
	}
	var left []plan.Refusal
	for _, r := range p.course.Plan.Refusals {
		if !p.isAboutHealth(r) {
			left = append(left, r)
			continue
		}
		r.Reason = "accepted, because this change reverts or corrects an earlier one: " + r.Reason
		p.outcome.warnings, p.state.Unhealthy = append(p.outcome.warnings, r), append(p.state.Unhealthy, r.Field)
	}
	p.course.Plan.Refusals = left
}

// Refusals joins the reasons of all refusals.
func Refusals(all []plan.Refusal) string {
	var out []string
	for _, r := range all {
		out = append(out, r.Field+": "+r.Reason)
	}
	return strings.Join(out, "; ")
}
