package upgrade

import (
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// wayBack returns how the planned change takes back an earlier one. A change of versions is none: only a healthy cluster gets newer
// ones, and only the answers of all nodes withdraw one. Older histories have no way back, so it needs no version marker.
func (u *upgrade) wayBack() plan.WayBack {
	if len(u.plan.Stages) == 0 || u.plan.RaisesVersions() || plan.Newer(u.resolved.Record.Pinned.TalosVersion, u.resolved.Pinned.TalosVersion) {
		return ""
	}
	return u.resolved.Back
}

// isAboutHealth reports whether a refusal is only about the present health of the cluster.
func (u *upgrade) isAboutHealth(r plan.Refusal) bool {
	return r.Kind == plan.RefusedUnhealthy || r.Kind == plan.RefusedUnknown && u.findObserved(r.Field).Silent
}

// refuse returns the error for the refusals of the plan, after a text.
func (u *upgrade) refuse(text string) error {
	reason := fault.Unhealthy
	if slices.ContainsFunc(u.plan.Refusals, func(r plan.Refusal) bool { return !u.isAboutHealth(r) }) {
		reason = ""
	}
	return runbook.FailFor(fault.Unsafe, reason, "%s%s", text, Refusals(u.plan.Refusals))
}

// acceptUnhealthy turns the refusals about health into warnings on a way back. The checks of each node keep the quorum.
func (u *upgrade) acceptUnhealthy() {
	if u.state.Back == "" {
		return
	}
	var left []plan.Refusal
	for _, r := range u.plan.Refusals {
		if !u.isAboutHealth(r) {
			left = append(left, r)
			continue
		}
		r.Reason = "accepted, since this change takes back an earlier one: " + r.Reason
		u.warnings, u.state.Unhealthy = append(u.warnings, r), append(u.state.Unhealthy, r.Field)
	}
	u.plan.Refusals = left
}

// relax leaves out the checks of a node that cannot hold before others are put back, too. The last node has all of them.
func (r *rollout) relax(n *rollingNode, in *api.NodeUpgradeInput) {
	if r.state.Back == "" {
		return
	}
	follows := func(which func(plan.UpgradeNode) bool) bool {
		return slices.ContainsFunc(r.nodes, func(o *rollingNode) bool { return o != n && o.State == plan.RolloutPending && which(o.observed) })
	}
	if isBrokenControlPlane(n.observed) {
		serves := slices.ContainsFunc(r.observed, func(o plan.UpgradeNode) bool { return o.NodeReady }) || len(r.state.Upgraded) > 0
		in.Damage = api.Damage{
			Broken: true, Undrained: !serves,
			More: follows(isBrokenControlPlane),
		}
	}
	// New settings have to prove themselves on the first node.
	if in.Damage.More || r.state.Back == plan.Reverts && follows(func(o plan.UpgradeNode) bool { return o.Problem == "" }) {
		in.Strategy.Gates = slices.DeleteFunc(slices.Clone(in.Strategy.Gates), func(g plan.Gate) bool {
			return slices.Contains(r.state.Unhealthy, activities.GateField(g))
		})
	}
}

// hasBrokenControlPlane reports whether this is a way back with a broken control plane.
func (u *upgrade) hasBrokenControlPlane() bool {
	return u.state.Back != "" && slices.ContainsFunc(u.observed, isBrokenControlPlane)
}

func isBrokenControlPlane(n plan.UpgradeNode) bool {
	return n.Role == cluster.RoleControlPlane && n.Broken()
}
