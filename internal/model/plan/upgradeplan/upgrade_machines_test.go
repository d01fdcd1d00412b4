package upgradeplan

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// placedGroups draws node groups that differ in where their machines are.
func placedGroups() *rapid.Generator[cluster.NodeGroup] {
	zone, flavor := rapid.SampledFrom([]string{"", "a", "b", "c"}), rapid.SampledFrom([]string{"", "large", "huge"})
	return rapid.Custom(func(t *rapid.T) cluster.NodeGroup {
		g := cluster.NodeGroup{Name: "w", Flavor: "small", Max: 3}
		if rapid.Bool().Draw(t, "spread") {
			g.Zones = rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 3, rapid.ID[string]).Draw(t, "zones")
		} else {
			g.Zone = zone.Draw(t, "zone")
		}
		for range rapid.IntRange(0, 2).Draw(t, "alternatives") {
			g.Alternatives = append(g.Alternatives, cluster.Alternative{Zone: zone.Draw(t, "other zone"), Flavor: flavor.Draw(t, "other flavor")})
		}
		return g
	})
}

// A plan says that machines are replaced when the group could have some that it may not have any more, and only then.
func TestPlansSayWhetherMachinesHaveToMove(t *testing.T) {
	moves := 0
	rapid.Check(t, func(t *rapid.T) {
		spec := func(g cluster.NodeGroup) cluster.Spec {
			return cluster.Spec{Cloud: cluster.Cloud{Zone: "a"}, NodeGroups: []cluster.NodeGroup{g}}
		}
		was, want := spec(placedGroups().Draw(t, "was")), spec(placedGroups().Draw(t, "want"))
		moved := false
		for _, flavor := range []string{"small", "large", "huge"} {
			for _, zone := range []string{"a", "b", "c"} {
				moved = moved || plan.MayHave(was, "w", flavor, zone) && !plan.MayHave(want, "w", flavor, zone)
			}
		}
		if says := slices.Contains(plan.ReplacedGroups(was, want), "w"); says != moved {
			t.Fatalf("the plan says %t, and machines have to move: %t\n%+v", says, moved, plan.ChangedFields(was, want, nil))
		}
		if moved {
			moves++
		}
	})
	if moves == 0 {
		t.Fatal("no machine ever had to move")
	}
}

// A kubelet may be three minors older than the API server. What is not known is no reason to leave a node as it is.
func TestLeavesOut(t *testing.T) {
	former := with(worker("w", "w1"), func(n *UpgradeNode) { n.Former = true })
	for _, c := range []struct {
		name       string
		node       UpgradeNode
		kubernetes string
		want       bool
	}{
		{"the same version", former, "v1.35.4", true},
		{"three minors", former, "v1.38.0", true},
		{"four minors", former, "v1.39.0", false},
		{"an older API server", former, "v1.34.0", false},
		{"another major version", former, "v2.35.0", false},
		{"an unknown target", former, "", false},
		{"a machine that stays", worker("w", "w1"), "v1.35.4", false},
		{"a control plane", with(plane("c1"), func(n *UpgradeNode) { n.Former = true }), "v1.35.4", false},
		{"no answer", with(former, func(n *UpgradeNode) { n.Problem = "no route" }), "v1.35.4", false},
		{"an unknown kubelet", with(former, func(n *UpgradeNode) { n.Kubelet = "" }), "v1.35.4", false},
	} {
		if got := LeavesOut(c.node, c.kubernetes); got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}
