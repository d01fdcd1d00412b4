package upgrade

import (
	"slices"

	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// relax leaves out the checks of a node that cannot hold before others are put back, too.
func (r *rollout) relax(n *rollingNode, in *api.NodeUpgradeInput) {
	if r.stage.Early != nil { // the node keeps its system, whichever the record has
		in.Stage = in.Stage.ForNode(n.Group, n.Name)
		in.Stage.Pinned.TalosVersion, in.Stage.Pinned.Schematic = n.observed.Talos, ""
	}
	if r.State.Fix == "" {
		return
	}
	in.Components = upgradeplan.WithPatchRelease(in.Components, n.observed, r.stage)
	if isBrokenControlPlane(n.observed) {
		serves := r.serves || len(r.State.Upgraded) > 0
		in.Relaxed = api.RelaxedChecks{
			Broken: true, Undrained: !serves,
			More: slices.ContainsFunc(r.PlanProgress.nodes, func(o *rollingNode) bool {
				return o != n && o.State == upgradeplan.RolloutPending && isBrokenControlPlane(o.observed)
			}),
		}
	}
	// New settings have to prove themselves on the first node. A new version reaches the control planes before a broken worker node.
	if in.Relaxed.More || r.State.Fix == upgradeplan.Reverts || r.stage.RaisesVersions() {
		in.Strategy.Gates = HeldGates(r.Strategy.Gates, r.State)
	}
}

// HeldGates are the gates that held when the upgrade began.
func HeldGates(all []upgradeplan.Gate, state *api.UpgradeState) []upgradeplan.Gate {
	return slices.DeleteFunc(slices.Clone(all), func(g upgradeplan.Gate) bool { return slices.Contains(state.Unhealthy, preflight.GateField(g)) })
}

// HasBrokenControlPlane reports whether this is a corrective change with a broken control plane.
func (s *Stages) HasBrokenControlPlane() bool {
	return s.State.Fix != "" && slices.ContainsFunc(s.Cluster.Observed, isBrokenControlPlane)
}

func isBrokenControlPlane(n upgradeplan.UpgradeNode) bool {
	return n.Role == cluster.RoleControlPlane && n.Broken()
}
