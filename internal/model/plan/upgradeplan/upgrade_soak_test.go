package upgradeplan

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestLaterRunsContinueASoak(t *testing.T) {
	const day = cluster.Duration(24 * time.Hour)
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	node := func(name, group string) RolloutNode {
		return RolloutNode{Machine: name, Name: name, Group: group, Role: cluster.RoleWorker, State: RolloutPending}
	}
	left, done := []RolloutNode{node("b", "g"), node("c", "g")}, node("a", "g")
	done.State, done.Ended = RolloutDone, began
	soaking := UpgradeStrategy{Canary: true, Soak: day, MaxUnavailable: "2"}
	recorded, _ := BegunSoak(append([]RolloutNode{done}, left...), soaking)
	recorded.Stage, recorded.OfSpec = "talos", day
	waits := RolloutDecision{Wait: recorded.Until(), Reason: "canary a soaks before other workers follow"}
	all, anew := RolloutDecision{Start: []string{"b", "c"}}, RolloutDecision{Start: []string{"b"}, Reason: "canary"}
	type run struct {
		SoakCase
		items    []RolloutNode
		strategy UpgradeStrategy
		after    time.Duration
	}
	for name, c := range map[string]struct {
		change func(*run)
		want   RolloutDecision
	}{
		"the same stage":       {func(*run) {}, waits},
		"after its end":        {func(r *run) { r.after = 24 * time.Hour }, all},
		"flags had set it":     {func(r *run) { r.Recorded.OfSpec, r.strategy = 0, UpgradeStrategy{} }, waits},
		"it is shortened":      {func(r *run) { r.strategy.Soak = 1 }, all},
		"the spec has lost it": {func(r *run) { r.strategy.Canary, r.strategy.Soak = false, 0 }, all},
		"another stage":        {func(r *run) { r.Stage = "kubelet" }, anew},
		"its change has ended": {func(r *run) { r.Recorded.Ended = true }, anew},
		"a revert":             {func(r *run) { r.items = append(r.items, node("a", "g")) }, anew},
		"the canary is gone":   {func(r *run) { r.Exists = false }, waits},
		"gone, after its end":  {func(r *run) { r.Exists, r.after = false, 24*time.Hour }, anew},
		"gone, on a way back":  {func(r *run) { r.Exists, r.IsFix = false, true }, anew},
		"more groups":          {func(r *run) { r.items = append(r.items, node("d", "other")) }, waits},
		"more groups, later":   {func(r *run) { r.items, r.after = append(r.items, node("d", "other")), 24*time.Hour }, anew},
	} {
		r := run{SoakCase{Recorded: recorded, Stage: "talos", Exists: true}, left[:2:2], soaking, time.Hour}
		c.change(&r)
		items, strategy, _ := r.Continue(r.items, r.strategy, began.Add(r.after))
		if diff := cmp.Diff(c.want, NextNodes(items, strategy, began.Add(r.after), NextWindow)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
