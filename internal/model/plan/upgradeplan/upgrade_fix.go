package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// FixKind classifies a corrective change: one that reverts or corrects an earlier change, which may have made the cluster unhealthy.
// It is empty for other changes.
type FixKind string

// Kinds of corrective changes.
const (
	// Reverts gives the nodes that it changes settings with which their groups were healthy.
	Reverts FixKind = "reverts"
	// Corrects replaces the settings of a change that has not finished, or has left their nodes unhealthy, by new ones.
	Corrects FixKind = "corrects"
)

// RaisesVersions reports whether a stage of the plan installs a newer Talos or Kubernetes.
func (p UpgradePlan) RaisesVersions() bool {
	return slices.ContainsFunc(p.Stages, StagePlan.RaisesVersions)
}

// RaisesVersions reports whether a stage installs a newer Talos or Kubernetes.
func (s Stage) RaisesVersions() bool {
	return s.Early == nil && (s.From.Talos != s.To.Talos || s.From.Kubernetes != s.To.Kubernetes)
}

// PlanFix plans a corrective change for a cluster that has the wanted versions recorded, and leaves out the nodes that lag behind them. It
// returns their machine ids, too. A node that does not work and lacks only the newer Talos gets its config, unless a stage would
// install that Talos. The plan has no stage unless it changes a node that answers.
func PlanFix(from, to plan.Versions, nodes []UpgradeNode, configChanged bool, rules plan.VersionRules, s UpgradeStrategy) (UpgradePlan, []string) {
	var current, ailing []UpgradeNode
	for _, n := range nodes {
		switch has := LowestVersions([]UpgradeNode{n}, ""); {
		case plan.Newer(to.Kubernetes, has.Kubernetes):
		case !plan.Newer(to.Talos, has.Talos):
			current = append(current, n)
		case !n.Works():
			n.Talos, n.Schematic, n.LacksVariant = to.Talos, to.Schematic, false
			ailing = append(ailing, n)
		}
	}
	p := PlanUpgrade(from, to, current, configChanged, rules, s)
	if !slices.ContainsFunc(p.Stages, func(l StagePlan) bool { return l.Kind == StageTalos }) {
		current = append(current, ailing...)
		p = PlanUpgrade(from, to, current, configChanged, rules, s)
	}
	if !slices.ContainsFunc(current, func(n UpgradeNode) bool { return n.Problem == "" && !slices.Contains(p.Unchanged, n.Name) }) {
		return UpgradePlan{}, nil
	}
	return p, plan.Except(machinesOf(nodes), machinesOf(current))
}

func machinesOf(nodes []UpgradeNode) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.Machine)
	}
	return ids
}

// Then returns the plan of a fix, followed by what the whole plan has left to do: its newer versions, and all for the machines behind.
func (p UpgradePlan) Then(whole UpgradePlan, behind []string, s UpgradeStrategy) UpgradePlan {
	p.Stages, p.Unchanged = slices.Clone(p.Stages), whole.Unchanged
	for _, l := range whole.Stages {
		if !l.RaisesVersions() {
			l.Nodes = slices.DeleteFunc(slices.Clone(l.Nodes), func(n RolloutNode) bool { return !slices.Contains(behind, n.Machine) })
		}
		if l.Batches = MinBatches(l.Nodes, s); len(l.Nodes) > 0 {
			p.Stages = append(p.Stages, l)
		}
	}
	return p
}

// Broken reports whether a node has said itself that it does not work.
func (n UpgradeNode) Broken() bool { return n.Problem == "" && (!n.Ready || n.LeftEtcd) }

// Works reports whether a node and Kubernetes both say that it works.
func (n UpgradeNode) Works() bool { return n.Problem == "" && !n.Broken() && n.NodeReady }

// UnhealthyGroups returns the groups with a node that is not known to work.
func UnhealthyGroups(nodes []UpgradeNode) []string {
	var out []string
	for _, n := range nodes {
		if !n.Works() && !slices.Contains(out, n.Group) {
			out = append(out, n.Group)
		}
	}
	return out
}

// BrokenFirst sorts the nodes of a rollout for a corrective change. Control planes stay before workers. Of both, the most broken go first,
// since the others wait for their health, and those without an answer last, since they block the rollout. A healthy holder of a lease follows
// the other healthy ones: it may be the only one that can lead.
func BrokenFirst(items []RolloutNode, nodes []UpgradeNode) {
	rank := map[string]int{} // 0 for healthy ones
	for _, n := range nodes {
		switch {
		case n.Problem != "":
			rank[n.Machine] = 2
		case n.LeftEtcd:
			rank[n.Machine] = -3
		case !n.Ready:
			rank[n.Machine] = -2
		case !n.NodeReady:
			rank[n.Machine] = -1
		case n.HoldsLease:
			rank[n.Machine] = 1
		}
	}
	slices.SortStableFunc(items, func(a, b RolloutNode) int {
		if by := falseFirst(a.Role != cluster.RoleControlPlane, b.Role != cluster.RoleControlPlane); by != 0 {
			return by
		}
		return rank[a.Machine] - rank[b.Machine]
	})
}

// WithWithdrawnTalos allows an older Talos among the changes of a cluster while the upgrade from it has not finished. No node may have
// the newer one yet. The change itself asks them, and is refused unless all answer and none runs it.
func WithWithdrawnTalos(changes []plan.FieldChange, rec cluster.Record) []plan.FieldChange {
	for i, c := range changes {
		left := slices.ContainsFunc(rec.Former.Images, func(f cluster.FormerImage) bool { return f.TalosVersion == c.To })
		if c.Field == "spec.talos.version" && c.Effect == plan.EffectRefused && left {
			changes[i].Effect = plan.EffectNewMachines
			changes[i].Note = "withdraws the unfinished upgrade; refused if a node runs " + c.From + " or does not answer"
		}
	}
	return changes
}
