package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// WayBack says how a change takes back an earlier one, which may be why the cluster is unhealthy. It is empty for other changes.
type WayBack string

// Ways back.
const (
	// Reverts gives the nodes that it changes settings with which their groups were healthy.
	Reverts WayBack = "reverts"
	// Corrects replaces the settings of a change that has not finished, or has left their nodes unhealthy, by new ones.
	Corrects WayBack = "corrects"
)

// RaisesVersions reports whether a stage of the plan installs a newer Talos or Kubernetes.
func (p UpgradePlan) RaisesVersions() bool {
	return slices.ContainsFunc(p.Stages, func(s StagePlan) bool { return s.From.Talos != s.To.Talos || s.From.Kubernetes != s.To.Kubernetes })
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

// BrokenFirst sorts the nodes of a rollout for a way back. Control planes stay before workers. Of both, the most broken go first,
// since the others wait for their health, and those without an answer last, since they block the rollout.
func BrokenFirst(items []RolloutNode, nodes []UpgradeNode) {
	rank := map[string]int{} // 0 for healthy ones
	for _, n := range nodes {
		switch {
		case n.Problem != "":
			rank[n.Machine] = 1
		case n.LeftEtcd:
			rank[n.Machine] = -3
		case !n.Ready:
			rank[n.Machine] = -2
		case !n.NodeReady:
			rank[n.Machine] = -1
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
func WithWithdrawnTalos(changes []FieldChange, rec cluster.Record) []FieldChange {
	for i, c := range changes {
		left := slices.ContainsFunc(rec.Former, func(f cluster.FormerImage) bool { return f.TalosVersion == c.To })
		if c.Field == "spec.talos.version" && c.Effect == EffectRefused && left {
			changes[i].Effect = EffectNewMachines
			changes[i].Note = "withdraws the unfinished upgrade; refused if a node runs " + c.From + " or does not answer"
		}
	}
	return changes
}
