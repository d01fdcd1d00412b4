package upgradeplan

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SoakCase is what a rollout knows of the recorded soak, which an earlier run may have begun.
type SoakCase struct {
	Recorded cluster.Soak
	// Stage is that of the rollout, as in cluster.Soak.
	Stage string
	// Exists says that the canary is still a node of the cluster, and IsFix that the change may take an earlier one back.
	Exists, IsFix bool
}

// Continue returns the nodes and the strategy with which NextNodes continues the recorded soak, and whether it does. The stage is the
// same if the canary is not outdated again. The soak keeps its length unless the strategy has a new one. Afterwards it counts as the
// rollout's own, unless the canary is gone or other groups need the stage by now.
func (c SoakCase) Continue(items []RolloutNode, s UpgradeStrategy, now time.Time) ([]RolloutNode, UpgradeStrategy, bool) {
	soak := c.Recorded
	if !soak.Active() || soak.Stage != c.Stage || !c.Exists && c.IsFix ||
		slices.ContainsFunc(items, func(i RolloutNode) bool { return i.Name == soak.Canary }) {
		return items, s, false
	}
	if s.Soak != soak.OfSpec {
		soak.Length = s.Soak
	}
	_, workers := splitByRole(items)
	proven := c.Exists && !slices.ContainsFunc(workers, func(w RolloutNode) bool { return !slices.Contains(soak.Groups, w.Group) })
	if !proven && !now.Before(soak.Until()) {
		return items, s, false
	}
	s.Canary, s.Soak = true, soak.Length
	canary := RolloutNode{Name: soak.Canary, Role: cluster.RoleWorker, State: RolloutDone, Ended: soak.Since}
	return append([]RolloutNode{canary}, items...), s, true
}

// BegunSoak returns the soak of a rollout's own canary, without Stage and OfSpec, and the canary's group. The soak is zero unless the
// canary is done and other workers wait for it.
func BegunSoak(items []RolloutNode, s UpgradeStrategy) (soak cluster.Soak, group string) {
	_, workers := splitByRole(items)
	if !s.Canary || s.Soak <= 0 || countIn(workers, RolloutDone) != 1 || countIn(workers, RolloutPending) == 0 {
		return soak, ""
	}
	for _, w := range workers {
		if w.State == RolloutDone {
			soak.Since, soak.Length, soak.Canary, group = w.Ended, s.Soak, w.Name, w.Group
		}
		if !slices.Contains(soak.Groups, w.Group) {
			soak.Groups = append(soak.Groups, w.Group)
		}
	}
	return soak, group
}
