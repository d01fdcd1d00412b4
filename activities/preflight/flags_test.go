package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// patchWorkers adds a patch to the workers of the wanted spec.
func patchWorkers(s *fixture.Cluster, in *CheckUpgradeInput, body string) {
	s.Bodies["p@w"] = body
	in.Last.Spec.NodeGroups = slices.Clone(in.Last.Spec.NodeGroups)
	in.Last.Spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("p", "w")}
}

// TestCheckUpgradeFlags checks the configs that nodes get at each minor version: those of the
// current spec on the way, and those of the new spec at the end.
func TestCheckUpgradeFlags(t *testing.T) {
	v := func(kubernetes string) plan.Versions {
		return plan.Versions{Talos: "v1.14.1", Schematic: fixture.SchematicA, Kubernetes: kubernetes}
	}
	stages := []plan.Stage{
		{Kind: plan.StageKubernetes, From: v("v1.35.1"), To: v("v1.36.2")},
		{Kind: plan.StageKubernetes, From: v("v1.36.2"), To: v("v1.37.0")},
	}
	const first, last = "remove it first", "pass the spec to the upgrade with -f"
	for _, tc := range []struct {
		name       string
		have, want string
		told       map[string]string // what to do by flag
	}{
		{"nothing", "kubelet:stays", "kubelet:stays", nil},
		{"in both", "kubelet:gone-in-1.36", "kubelet:gone-in-1.36", map[string]string{"gone-in-1.36": first}},
		{"taken out by the change, but needed out before", "kubelet:gone-in-1.36", "", map[string]string{"gone-in-1.36": first}},
		{"taken out by the change in time", "kubelet:gone-in-1.37", "", nil},
		{"brought by the change", "", "kubelet:gone-in-1.36 kube-proxy:gone-in-1.37", map[string]string{"gone-in-1.36": last, "gone-in-1.37": last}},
		{"one each", "kubelet:gone-in-1.36", "kubelet:gone-in-1.37", map[string]string{"gone-in-1.36": first, "gone-in-1.37": last}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := fixture.New()
			s.Scaler = "v1.37.0"
			in := checkInput(s)
			in.Stages, in.Last.Pinned.KubernetesVersion = stages, "v1.37.0"
			s.Bodies["p@h"] = tc.have
			s.Rec.Spec.NodeGroups = slices.Clone(s.Rec.Spec.NodeGroups)
			s.Rec.Spec.NodeGroups[0].Patches = []cluster.Source{fixture.Source("p", "h")}
			patchWorkers(s, &in, tc.want)
			out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
			fixture.WantType(t, err, "")
			if len(out.Problems) != len(fixture.Workers)*len(tc.told) {
				t.Errorf("problems %+v", out.Problems)
			}
			for flag, do := range tc.told {
				for _, w := range fixture.Workers {
					if !slices.ContainsFunc(out.Problems, func(r plan.Refusal) bool {
						return r.Field == w.Node.Name && strings.Contains(r.Reason, flag) && strings.Contains(r.Reason, do)
					}) {
						t.Errorf("%s of %s: %+v", flag, w.Node.Name, out.Problems)
					}
				}
			}
		})
	}
}
