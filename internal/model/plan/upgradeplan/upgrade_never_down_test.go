package upgradeplan

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/plan"
)

// TestStagesAndTheRecord has what lagging nodes reach in each stage, and what is recorded if that is something else.
func TestStagesAndTheRecord(t *testing.T) {
	runs := func(n UpgradeNode, talos, kubernetes string) UpgradeNode {
		n.Talos, n.Kubelet = talos, kubernetes
		if n.APIServer != "" {
			n.APIServer, n.ControllerManager, n.Scheduler = kubernetes, kubernetes, kubernetes
		}
		return n
	}
	former := func(n UpgradeNode) UpgradeNode { return with(n, func(n *UpgradeNode) { n.Former = true }) }
	c, w1, w2, w3 := plane("c"), worker("w", "w1"), worker("w", "w2"), worker("w", "w3")
	for name, tc := range map[string]struct {
		record, to plan.Versions
		nodes      []UpgradeNode
		want       []string
	}{
		"a worker was left out, and keeps its machine after all": {
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.36.3"},
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.36.3"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.36.3"), runs(w1, "v1.13.0", "v1.35.4")},
			[]string{"talos v1.13.9 v1.35.4 s1: w1, records {v1.13.9 s1 v1.36.3}", "kubernetes v1.13.9 v1.36.3 s1: w1", "unchanged c"},
		},
		"a worker was skipped, and a new Talos follows": {
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.36.3"},
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.36.3"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.36.3"), runs(w1, "v1.13.9", "v1.35.4")},
			[]string{"talos v1.14.1 v1.35.4 s1: c w1, records {v1.14.1 s1 v1.36.3}", "kubernetes v1.14.1 v1.36.3 s1: w1"},
		},
		"a kubelet is too old for the recorded Talos": {
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.33.5"},
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.33.5"},
			[]UpgradeNode{runs(c, "v1.14.1", "v1.33.5"), runs(w1, "v1.13.9", "v1.31.1")},
			[]string{
				"kubernetes v1.13.9 v1.32.9 s1: w1, records {v1.14.1 s1 v1.33.5}", "talos v1.14.1 v1.32.9 s1: w1, records {v1.14.1 s1 v1.33.5}",
				"kubernetes v1.14.1 v1.33.5 s1: w1", "unchanged c",
			},
		},
		// TestMakePlanCarriedOut has found this state, after two steps of the first stage.
		"half-way, the workers with the oldest Talos have left the plan": {
			plan.Versions{Talos: "v1.12.7", Schematic: "s1", Kubernetes: "v1.32.9"},
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.35.4"},
			[]UpgradeNode{
				runs(c, "v1.14.1", "v1.32.9"), former(runs(w1, "v1.12.7", "v1.32.9")), former(runs(w2, "v1.12.7", "v1.35.4")), runs(w3, "v1.14.1", "v1.31.1"),
			},
			[]string{
				"kubernetes v1.14.1 v1.32.9 s1: w3", "kubernetes v1.14.1 v1.33.5 s1: c w3", "kubernetes v1.14.1 v1.34.10 s1: c w3",
				"kubernetes v1.14.1 v1.35.4 s1: c w3", "machines v1.14.1 v1.35.4 s1: w1 w2",
			},
		},
		"the record has a newer patch than the rules know": {
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.9"},
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.36.3"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.35.9"), runs(w1, "v1.13.9", "v1.34.2")},
			[]string{"kubernetes v1.13.9 v1.35.4 s1: w1, records {v1.13.9 s1 v1.35.9}", "kubernetes v1.13.9 v1.36.3 s1: c w1"},
		},
		"the record follows the API servers": {
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.4"},
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.36.3"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.36.3"), runs(w1, "v1.13.9", "v1.35.4")},
			[]string{"talos v1.14.1 v1.35.4 s1: c w1, records {v1.14.1 s1 v1.36.3}", "kubernetes v1.14.1 v1.36.3 s1: w1"},
		},
		"no node runs the recorded Talos": {
			plan.Versions{Talos: "v1.14.1", Schematic: "s2", Kubernetes: "v1.35.4"},
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.4"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.35.4"), runs(w1, "v1.13.0", "v1.35.4")},
			[]string{"talos v1.13.9 v1.35.4 s1: w1", "unchanged c"},
		},
		"one node runs the recorded Talos": {
			plan.Versions{Talos: "v1.14.1", Schematic: "s1", Kubernetes: "v1.35.4"},
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.4"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.35.4"), runs(w1, "v1.14.1", "v1.35.4")},
			[]string{"refused w1 downgrade", "unchanged c w1"},
		},
		"no node runs the recorded Kubernetes": {
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.36.3"},
			plan.Versions{Talos: "v1.13.9", Schematic: "s1", Kubernetes: "v1.35.4"},
			[]UpgradeNode{runs(c, "v1.13.9", "v1.35.4")},
			[]string{"refused kubernetes downgrade", "unchanged c"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := PlanUpgrade(tc.record, tc.to, tc.nodes, false, rulesNow(), UpgradeStrategy{})
			got := summary(p)
			for i, s := range p.Stages {
				if s.Recorded() != s.To {
					got[i] += fmt.Sprint(", records ", s.Recorded())
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestNoneRunsNewer(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes []UpgradeNode
		want  bool
	}{
		"the same and an older one": {[]UpgradeNode{{Talos: "v1.13.9"}, {Talos: "v1.13.0"}}, true},
		"a newer one":               {[]UpgradeNode{{Talos: "v1.13.9"}, {Talos: "v1.14.1"}}, false},
		"a silent one":              {[]UpgradeNode{{Talos: "v1.13.9"}, {Problem: "no answer"}}, false},
		"no nodes":                  {nil, false},
	} {
		if NoneRunsNewer(tc.nodes, "v1.13.9") != tc.want {
			t.Errorf("%s: want %t", name, tc.want)
		}
	}
}
