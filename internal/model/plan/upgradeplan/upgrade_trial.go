package upgradeplan

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// WithTrials marks the nodes of a rollout whose change can cut them off. trials names that change by live.GroupConfig.Subject.
// One node gets each such change alone and before all others, a worker node if there is one. The first of these also is the canary.
func WithTrials(items []RolloutNode, trials map[string]string) []RolloutNode {
	items = slices.Clone(items)
	for i := range items {
		items[i].Trial = cmp.Or(trials[live.GroupConfig{Node: items[i].Name}.Subject()], trials[items[i].Group])
	}
	first := slices.IndexFunc(items, func(i RolloutNode) bool { return i.Role != cluster.RoleControlPlane })
	tries := slices.IndexFunc(items, func(i RolloutNode) bool { return i.Role != cluster.RoleControlPlane && i.Trial != "" })
	if tries <= first {
		return items
	}
	node := items[tries]
	return slices.Insert(slices.Delete(items, tries, tries+1), first, node)
}

// Untried returns the nodes that are to get a change which no node has kept yet.
func Untried(items []RolloutNode) []RolloutNode {
	kept := map[string]bool{"": true}
	for _, i := range items {
		kept[i.Trial] = kept[i.Trial] || i.State == RolloutDone
	}
	return slices.DeleteFunc(slices.Clone(items), func(i RolloutNode) bool { return kept[i.Trial] || i.State == RolloutSkipped })
}

// trial decides while a change is untried. A failure stops the rollout, whatever the failure budget.
func trial(controlPlanes, workers []RolloutNode, s UpgradeStrategy, now time.Time) (RolloutDecision, bool) {
	all := slices.Concat(workers, controlPlanes)
	untried := Untried(all)
	switch failed := namesIn(untried, RolloutFailed); {
	case len(untried) == 0:
		return RolloutDecision{}, false
	case failed != "":
		return RolloutDecision{Stop: failed + " failed with the new network settings, so no other node gets them"}, true
	case countIn(all, RolloutRunning) > 0:
		return RolloutDecision{Reason: "one node tries the new network settings first"}, true
	}
	if s.Canary && untried[0].Role != cluster.RoleControlPlane {
		if d, holds := canary(workers, s, now); holds {
			return d, true
		}
	}
	return RolloutDecision{Start: []string{untried[0].Machine}}, true
}
