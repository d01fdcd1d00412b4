package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Demand is what a change asks of the nodes of a cluster, whether they answer or not.
type Demand struct {
	// Versions says that it has others than the record.
	Versions bool
	// Groups are those whose nodes get another config or system. An empty name stands for all.
	Groups []string
	// Pool says that the pool is another, which may have other patches for any machine.
	Pool bool
	// Unfinished says that nodes may lack what an earlier change has recorded. Untouched are the groups whose nodes do not.
	Unfinished bool
	Untouched  []string
	// InPlace says that nodes are replaced on their own machines.
	InPlace bool
	// Planes says that control planes are added, replaced or connected to another database. Leaving are the machine ids of those that are only removed.
	Planes  bool
	Leaving []string
}

// Spares reports whether a change needs none of the nodes that do not answer. rest is the plan for the others. A node is needed for what it has
// to get, and while an unfinished change may be what has silenced it. A control plane is also needed for other members of etcd.
func (d Demand) Spares(nodes []UpgradeNode, rest UpgradePlan) bool {
	planes := slices.DeleteFunc(slices.Clone(nodes), func(n UpgradeNode) bool { return n.Role != cluster.RoleControlPlane })
	all := len(planes)
	if len(slices.DeleteFunc(planes, func(n UpgradeNode) bool { return n.Problem != "" })) < plan.Quorum(all) {
		return false
	}
	return len(rest.Refusals) == 0 && !slices.ContainsFunc(nodes, func(n UpgradeNode) bool { return n.Problem != "" && d.needs(n, rest) })
}

func (d Demand) needs(n UpgradeNode, rest UpgradePlan) bool {
	running, own := false, slices.Contains(d.Groups, "") || slices.Contains(d.Groups, n.Group)
	for _, s := range rest.Stages {
		if s.Kind != StageMachines {
			running = true
			own = own || slices.ContainsFunc(s.Nodes, func(o RolloutNode) bool { return o.Group == n.Group })
		}
	}
	unfinished := d.Unfinished && !slices.Contains(d.Untouched, n.Group)
	switch {
	case slices.Contains(d.Leaving, n.Machine):
		return false
	case d.Versions, d.InPlace, running && (unfinished || d.Pool || rest.RaisesVersions()):
		return true
	case n.Role == cluster.RoleControlPlane && d.Planes:
		return true
	}
	return !n.Former && (own || unfinished)
}

// IsForWorkers reports whether a plan leaves the control planes as they are.
func (p UpgradePlan) IsForWorkers() bool {
	return !p.RaisesVersions() && !slices.ContainsFunc(p.Stages, func(s StagePlan) bool {
		return slices.ContainsFunc(s.Nodes, func(n RolloutNode) bool { return n.Role == cluster.RoleControlPlane })
	})
}

// WithMachinesOf returns a plan with the stage of another one that replaces machines, which needs no answer of their nodes.
func (p UpgradePlan) WithMachinesOf(whole UpgradePlan) UpgradePlan {
	replaces := func(s StagePlan) bool { return s.Kind == StageMachines }
	if i := slices.IndexFunc(whole.Stages, replaces); i >= 0 {
		p.Stages = append(slices.DeleteFunc(slices.Clone(p.Stages), replaces), whole.Stages[i])
	}
	return p
}
