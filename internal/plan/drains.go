package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// Drains reports whether a stage drains each of its nodes. A machine config needs a drain only if Talos says so.
func (s Stage) Drains() bool { return s.Kind == StageTalos || s.Kind == StageMachines }

// DrainedNodes returns the names of the nodes that a plan certainly drains; never nil.
func (p UpgradePlan) DrainedNodes() []string {
	out := []string{}
	for _, s := range p.Stages {
		for i := 0; s.Drains() && i < len(s.Nodes); i++ {
			out = append(out, s.Nodes[i].Name)
		}
	}
	return out
}

// RemovedDrains returns the recorded settings of the groups that a wanted spec lacks, and so cannot have settings for. It leaves out
// groups that have none, or that the strategy names.
func RemovedDrains(recorded, wanted cluster.Spec, s UpgradeStrategy) map[string]cluster.DrainSettings {
	out := map[string]cluster.DrainSettings{}
	for _, g := range RemovedGroups(recorded, wanted) {
		named := slices.ContainsFunc(s.Groups, func(o GroupStrategy) bool { return o.Group == g.Name })
		if settings := recorded.Updates.DrainOf(g.Name); !named && settings != (cluster.DrainSettings{}) {
			out[g.Name] = settings
		}
	}
	return out
}
