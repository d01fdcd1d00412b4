package upgradeplan

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Drains reports whether a stage drains each of its nodes. A machine config needs a drain only for some changes.
func (s Stage) Drains() bool { return s.Kind == StageTalos || s.Kind == StageMachines }

// Rebooted returns the names of the nodes that a stage drains and reboots for their machine configs.
func (s StagePlan) Rebooted() (names []string) {
	for _, n := range s.Nodes {
		if n.Reboots {
			names = append(names, n.Name)
		}
	}
	return names
}

// DrainedNodes returns the names of the nodes that a plan drains whatever their configs need; never nil.
func (p UpgradePlan) DrainedNodes() []string {
	out := []string{}
	for _, s := range p.Stages {
		for i := 0; s.Drains() && i < len(s.Nodes); i++ {
			out = append(out, s.Nodes[i].Name)
		}
	}
	return out
}

// MayInterruptAPI reports whether a plan may restart the API server, etcd or the node of a control plane. Only a machine config can be
// known not to.
func (p UpgradePlan) MayInterruptAPI(seen []UpgradeNode) bool {
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			keeps := func(o UpgradeNode) bool { return o.Machine == n.Machine && o.KeepsAPI }
			if n.Role == cluster.RoleControlPlane && (s.Kind != StageConfig || !slices.ContainsFunc(seen, keeps)) {
				return true
			}
		}
	}
	return false
}

// ReplacedNodes returns the nodes that a plan replaces by new machines; some may be listed twice.
func (p UpgradePlan) ReplacedNodes(strategy UpgradeStrategy) (out []RolloutNode) {
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			if g, _ := strategy.Of(n.Group); s.Kind == StageMachines || g.Surge > 0 && (s.Kind == StageTalos || s.Kind == StageConfig) {
				out = append(out, n)
			}
		}
	}
	return out
}

// WithRemovedGroups returns a wanted spec with the recorded groups that it lacks, with their references and their entries in updates. It is
// recorded until these groups are deleted.
func WithRemovedGroups(recorded, wanted cluster.Spec) cluster.Spec {
	for _, g := range plan.RemovedGroups(recorded, wanted) {
		wanted.NodeGroups = append(slices.Clip(wanted.NodeGroups), g)
		if len(g.Patches) > 0 && len(recorded.Talos.References) > 0 {
			wanted.Talos.References = plan.SortedSet(slices.Concat(wanted.Talos.References, recorded.Talos.References))
		}
		if own, named := recorded.Updates.Of(g.Name); named {
			updates := *cmp.Or(wanted.Updates, &UpgradeStrategy{})
			updates.Groups = append(slices.Clip(updates.Groups), own)
			wanted.Updates = &updates
		}
	}
	return wanted
}
