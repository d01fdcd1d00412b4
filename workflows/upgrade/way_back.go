package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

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

// relax leaves out the checks of a node that cannot hold before others are put back, too.
func (r *rollout) relax(n *rollingNode, in *api.NodeUpgradeInput) {
	if r.state.Back == "" {
		return
	}
	if isBrokenControlPlane(n.observed) {
		serves := r.serves || len(r.state.Upgraded) > 0
		in.Damage = api.Damage{
			Broken: true, Undrained: !serves,
			More: slices.ContainsFunc(r.nodes, func(o *rollingNode) bool {
				return o != n && o.State == plan.RolloutPending && isBrokenControlPlane(o.observed)
			}),
		}
	}
	// New settings have to prove themselves on the first node.
	if in.Damage.More || r.state.Back == plan.Reverts {
		in.Strategy.Gates = r.heldGates()
	}
}

// heldGates are the gates that held when the upgrade began.
func (u *upgrade) heldGates() []plan.Gate {
	return slices.DeleteFunc(slices.Clone(u.in.Strategy.Gates), func(g plan.Gate) bool {
		return slices.Contains(u.state.Unhealthy, activities.GateField(g))
	})
}

// awaitCure ends a way back with the gates that did not hold at its start. Any part of it may be what they need: the last node,
// a later stage, kube-proxy or a manifest.
func (u *upgrade) awaitCure(ctx workflow.Context) error {
	if u.in.PlanOnly || len(u.heldGates()) == len(u.in.Strategy.Gates) {
		return nil
	}
	return u.Step(ctx, "health gates", func(ctx workflow.Context) error { return u.waitGates(ctx, u.in.Strategy.Gates) })
}

// curesLater reports whether this is the way back of an unhealthy cluster, with another stage after the current one.
func (u *upgrade) curesLater() bool {
	return len(u.state.Unhealthy) > 0 && u.stage+1 < len(u.plan.Stages)
}

// hasBrokenControlPlane reports whether this is a way back with a broken control plane.
func (u *upgrade) hasBrokenControlPlane() bool {
	return u.state.Back != "" && slices.ContainsFunc(u.observed, isBrokenControlPlane)
}

func isBrokenControlPlane(n plan.UpgradeNode) bool {
	return n.Role == cluster.RoleControlPlane && n.Broken()
}
