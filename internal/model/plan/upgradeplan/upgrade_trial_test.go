package upgradeplan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func drawTrials(t *rapid.T) []RolloutNode {
	var items []RolloutNode
	trials := map[string]string{}
	for group, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker, cluster.RoleWorker} {
		name := fmt.Sprint("g", group)
		trials[name] = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "trial")
		for n := range rapid.IntRange(0, 3).Draw(t, "nodes") {
			items = append(items, RolloutNode{Machine: fmt.Sprint(name, n), Name: fmt.Sprint(name, n), Group: name, Role: role, State: RolloutPending})
		}
	}
	return WithTrials(items, trials)
}

// Whatever the strategy allows: until a node has kept a change, one node at a time gets it, and none after one that failed.
func TestOneNodeTriesWhatCanCutItOff(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		items := drawTrials(t)
		s := UpgradeStrategy{MaxUnavailable: "100%", FailureBudget: 9, Canary: rapid.Bool().Draw(t, "canary")}
		kept, failed := map[string]bool{"": true}, map[string]bool{}
		for d := NextNodes(items, s, time.Time{}, NextWindow); len(d.Start) > 0; d = NextNodes(items, s, time.Time{}, NextWindow) {
			for _, id := range d.Start {
				n := &items[slices.IndexFunc(items, func(i RolloutNode) bool { return i.Machine == id })]
				workerLeft := slices.ContainsFunc(items, func(i RolloutNode) bool {
					return i.Trial == n.Trial && i.Role == cluster.RoleWorker && i.State == RolloutPending
				})
				if !kept[n.Trial] && (len(d.Start) > 1 || failed[n.Trial] || n.Role == cluster.RoleControlPlane && workerLeft) {
					t.Fatalf("%v start in %+v", d.Start, items)
				}
				n.State = rapid.SampledFrom([]RolloutState{RolloutDone, RolloutFailed, RolloutSkipped}).Draw(t, "end")
				kept[n.Trial], failed[n.Trial] = kept[n.Trial] || n.State == RolloutDone, n.State == RolloutFailed
			}
		}
		if d := NextNodes(items, s, time.Time{}, NextWindow); d.Done == (countIn(items, RolloutFailed) > 0) {
			t.Fatalf("%+v for %+v", d, items)
		}
	})
}
