package upgradeplan

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// withSilent returns three control planes and the worker nodes a1, a2 and b1, of which one does not answer.
func withSilent(name string, former bool) (out []UpgradeNode) {
	for _, id := range []string{"c1", "c2", "c3", "a1", "a2", "b1"} {
		n := UpgradeNode{Machine: id, Name: id, Group: id[:1], Role: cluster.RoleWorker}
		if n.Group == "c" {
			n.Role = cluster.RoleControlPlane
		}
		if id == name {
			n.Problem, n.Former = "no answer", former
		}
		out = append(out, n)
	}
	return out
}

func stageFor(kind StageKind, group string) UpgradePlan {
	return UpgradePlan{Stages: []StagePlan{{Stage: Stage{Kind: kind}, Nodes: []RolloutNode{{Group: group}}}}}
}

func TestDemandSpares(t *testing.T) {
	none, configOfB := UpgradePlan{}, stageFor(StageConfig, "b")
	for name, c := range map[string]struct {
		silent string
		former bool
		demand Demand
		rest   UpgradePlan
		want   bool
	}{
		"settings":                          {"a1", false, Demand{}, none, true},
		"settings after an unfinished one":  {"a1", false, Demand{Unfinished: true}, none, false},
		"versions":                          {"a1", false, Demand{Versions: true}, none, false},
		"the config of all":                 {"a1", false, Demand{Groups: []string{""}}, none, false},
		"the config of its group":           {"b1", false, Demand{Groups: []string{"b"}}, none, false},
		"drift in its group":                {"a1", false, Demand{}, stageFor(StageConfig, "a"), false},
		"the config of another group":       {"a1", false, Demand{Groups: []string{"b"}}, configOfB, true},
		"that, and another pool":            {"a1", false, Demand{Pool: true}, configOfB, false},
		"that, unfinished":                  {"a1", false, Demand{Unfinished: true}, configOfB, false},
		"it is replaced":                    {"a1", true, Demand{Groups: []string{"a"}}, stageFor(StageMachines, "a"), true},
		"it is replaced, unfinished":        {"a1", true, Demand{Unfinished: true}, stageFor(StageMachines, "a"), true},
		"it is reinstalled":                 {"a1", true, Demand{InPlace: true}, stageFor(StageMachines, "a"), false},
		"a control plane, and settings":     {"c1", false, Demand{}, none, true},
		"a control plane, and worker nodes": {"c1", false, Demand{}, configOfB, true},
		"a control plane, and another one":  {"c1", false, Demand{}, stageFor(StageConfig, "c"), false},
		"the image of another group":        {"a1", false, Demand{Groups: []string{"b"}}, stageFor(StageTalos, "b"), true},
		"a control plane, and more of them": {"c1", false, Demand{Planes: true}, none, false},
		"it leaves before an upgrade":       {"c1", false, Demand{Versions: true, Leaving: []string{"c1", "c2"}}, stageFor(StageTalos, "c"), true},
	} {
		if got := c.demand.Spares(withSilent(c.silent, c.former), c.rest); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// No change passes over the majority of etcd, and what needs one silent node is not spared by the silence of another.
func TestMoreSilenceSparesNoMore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
		names := rapid.SampledFrom([]string{"c1", "c2", "c3", "a1", "a2", "b1"})
		d := Demand{
			Versions: flag("versions"), Pool: flag("pool"), Unfinished: flag("unfinished"), Planes: flag("planes"),
			Groups: rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b"}), 0, 1).Draw(t, "groups"), Leaving: rapid.SliceOfN(names, 0, 4).Draw(t, "leaving"),
		}
		rest := rapid.SampledFrom([]UpgradePlan{{}, stageFor(StageConfig, "b"), stageFor(StageMachines, "a")}).Draw(t, "rest")
		nodes := withSilent(names.Draw(t, "silent"), flag("former"))
		before := d.Spares(nodes, rest)
		nodes[rapid.IntRange(0, len(nodes)-1).Draw(t, "another")].Problem = "no answer"
		if d.Spares(nodes, rest) && !before {
			t.Fatal("another silent node lets the change pass")
		}
		if nodes[0].Problem, nodes[1].Problem = "no answer", "no answer"; d.Spares(nodes, rest) {
			t.Fatal("it passes without a quorum")
		}
	})
}
