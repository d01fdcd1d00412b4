package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// patchWorkers adds a patch to the workers of the wanted spec.
func patchWorkers(s *fixture.Cluster, in *CheckUpgradeInput, body string) {
	s.Bodies["p@w"] = body
	in.Last.Spec.NodeGroups = slices.Clone(in.Last.Spec.NodeGroups)
	in.Last.Spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("p", "w")}
}

// Talos goes from 1.13 to 1.14, and then Kubernetes from 1.35 to 1.37.
func TestConfigsOfEachStage(t *testing.T) {
	v := func(talos, kubernetes string) plan.Versions {
		return plan.Versions{Talos: talos, Schematic: fixture.SchematicA, Kubernetes: kubernetes}
	}
	final := v("v1.14.1", "v1.37.0")
	stages := []upgradeplan.Stage{
		{Kind: upgradeplan.StageTalos, From: v("v1.13.5", "v1.35.1"), To: v("v1.14.1", "v1.35.1")},
		{Kind: upgradeplan.StageKubernetes, From: v("v1.14.1", "v1.35.1"), To: v("v1.14.1", "v1.36.2")},
		{Kind: upgradeplan.StageKubernetes, From: v("v1.14.1", "v1.36.2"), To: final},
		{Kind: upgradeplan.StageConfig, From: final, To: final},
	}
	for _, tc := range []struct {
		name, have, runs, want string
		change                 func(*CheckUpgradeInput)
		// order has the stages, and the patch of each for configs.
		order, refused string
	}{
		{name: "nothing is refused", have: "a", want: "k:new-in-1.37", order: "talos kubernetes kubernetes [k:new-in-1.37]"},
		{name: "Talos refuses it", have: "k:gone-in-1.14", want: "b", order: "[b] talos kubernetes kubernetes"},
		{name: "the last minor refuses it", have: "k:gone-in-1.37", want: "b", order: "talos kubernetes [b] kubernetes"},
		{name: "its successor comes in between", have: "k:gone-in-1.37", want: "k:new-in-1.36", order: "talos kubernetes [k:new-in-1.36] kubernetes"},
		{name: "its successor comes with it", have: "a k:gone-in-1.37", want: "k:new-in-1.37", order: "talos kubernetes [a -] kubernetes [k:new-in-1.37]"},
		{
			name: "each version refuses one", have: "a k:gone-in-1.14 k:gone-in-1.36 k:gone-in-1.37", want: "k:new-in-1.36",
			order: "[a - k:gone-in-1.36 k:gone-in-1.37] talos [a - - k:gone-in-1.37] kubernetes [k:new-in-1.36] kubernetes",
		},
		{name: "only a node has it", have: "a", runs: "k:gone-in-1.14", want: "a", order: "[a] talos kubernetes kubernetes"},
		{
			name: "only a node has it, and the spec needs newer versions", have: "a", runs: "k:gone-in-1.14", want: "k:new-in-1.14",
			order: "[a] talos kubernetes kubernetes [k:new-in-1.14]",
		},
		{
			name: "the stages are for another group", have: "k:new-in-1.37", want: "k:new-in-1.37", order: "talos kubernetes kubernetes [k:new-in-1.37]",
			change: func(in *CheckUpgradeInput) {
				in.Runs = map[string]plan.Versions{"worker": {Talos: "v1.14.1", Kubernetes: "v1.37.0"}}
			},
		},
		{name: "a correction", have: "a", want: "b", change: func(in *CheckUpgradeInput) { in.ConfigsFirst = true }, order: "[b] talos kubernetes kubernetes"},
		{
			name: "a correction that needs newer versions", have: "a", want: "k:new-in-1.14", change: func(in *CheckUpgradeInput) { in.ConfigsFirst = true },
			order: "talos kubernetes kubernetes [k:new-in-1.14]",
		},
		{name: "the spec keeps it", have: "k:gone-in-1.36", want: "k:gone-in-1.36", refused: "edit the spec"},
		{name: "no order", have: "fixed k:gone-in-1.37", want: "k:new-in-1.37", refused: "two edits: first the spec with Talos v1.14.1 and Kubernetes v1.36.2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := fixture.New()
			in := checkInput(s)
			in.Stages, in.Last.Pinned.KubernetesVersion = stages, "v1.37.0"
			s.Bodies["p@h"], s.Nodes[fixture.Workers[1].Node.Address].Facts.ConfigSHA256 = tc.have, tc.runs
			s.Rec.Spec.NodeGroups = slices.Clone(s.Rec.Spec.NodeGroups)
			s.Rec.Spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("p", "h")}
			patchWorkers(s, &in, tc.want)
			if tc.change != nil {
				tc.change(&in)
			}
			out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
			fixture.WantType(t, err, "")
			if tc.refused != "" {
				if len(out.Problems) != 1 || out.Problems[0].Field != "spec.nodeGroups[0].patches[0]" || !strings.Contains(out.Problems[0].Reason, tc.refused) {
					t.Errorf("problems %+v", out.Problems)
				}
				return
			}
			var order []string
			spec := s.Rec.Spec
			for _, stage := range upgradeplan.WithEarlyConfigs(stages, out.Early, stages[0].From) {
				spec = stage.Configs(spec, in.Last.Spec)
				if p := spec.NodeGroups[0].Patches[0]; stage.Installs() {
					order = append(order, string(stage.Kind))
				} else {
					order = append(order, "["+s.Bodies[p.Ref+"@"+p.SHA256]+"]")
				}
			}
			if diff := cmp.Diff(tc.order, strings.Join(order, " ")); diff != "" || len(out.Problems) > 0 {
				t.Errorf("%s%+v", diff, out.Problems)
			}
		})
	}
}
