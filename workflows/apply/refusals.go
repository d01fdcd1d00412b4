package apply

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// wayBack returns how the planned change takes back an earlier one. A change of versions is none: only a healthy cluster gets newer
// ones, and only the answers of all nodes withdraw one. Older histories have no way back, so it needs no version marker.
func (p *planner) wayBack() plan.WayBack {
	recorded, wanted := p.cluster.Resolved.Record.Pinned.TalosVersion, p.cluster.Resolved.Pinned.TalosVersion
	if len(p.course.Plan.Stages) == 0 || p.course.Plan.RaisesVersions() || plan.Newer(recorded, wanted) {
		return ""
	}
	return p.cluster.Resolved.Back
}

// isAboutHealth reports whether a refusal is only about the present health of the cluster.
func (p *planner) isAboutHealth(r plan.Refusal) bool {
	return r.Kind == plan.RefusedUnhealthy || r.Kind == plan.RefusedUnknown && p.cluster.FindObserved(r.Field).Silent
}

// refuse returns the error for the refusals of the plan, after a text.
func (p *planner) refuse(text string) error {
	reason := fault.Unhealthy
	if slices.ContainsFunc(p.course.Plan.Refusals, func(r plan.Refusal) bool { return !p.isAboutHealth(r) }) {
		reason = ""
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
		r.Reason = "accepted, because this change reverts an earlier one: " + r.Reason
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
