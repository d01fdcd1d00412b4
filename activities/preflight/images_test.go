package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

const (
	schematicC    = "cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc"
	fakeInstaller = "factory/fake-installer/"
)

// varied gives the workers of a fixture an image of their own.
func varied(s *fixture.Cluster, in *CheckUpgradeInput, first, last cluster.Variant) {
	first.Groups, last.Groups = []string{"worker"}, []string{"worker"}
	first.InstallerImage, last.InstallerImage = fakeInstaller+first.Schematic+":v1.13.5", fakeInstaller+last.Schematic+":v1.14.1"
	groups := slices.Clone(s.Rec.Spec.NodeGroups)
	if first.Schematic != fixture.SchematicA {
		groups[0].Extensions = []string{"siderolabs/nvidia"}
	}
	s.Rec.Spec.NodeGroups = groups
	s.Rec.Pinned.Variants = []cluster.Variant{first}
	in.Last.Spec.NodeGroups = slices.Clone(groups)
	in.Last.Pinned.Variants = []cluster.Variant{last}
}

// asked returns the installers that were requested from the factory, as "version schematic".
func asked(s *fixture.Cluster) (out []string) {
	for _, call := range s.Calls {
		if image, ok := strings.CutPrefix(call, "installer "+fakeInstaller); ok {
			schematic, version, _ := strings.Cut(image, ":")
			out = append(out, version+" "+schematic[:1])
		}
	}
	return out
}

func TestInstallersOfEveryGroupAreChecked(t *testing.T) {
	a, b, c := cluster.Variant{
		Schematic: fixture.SchematicA, Arch: "arm64",
	}, cluster.Variant{Schematic: fixture.SchematicB}, cluster.Variant{Schematic: schematicC}
	v := func(talos, schematic, kubernetes string) plan.Versions {
		return plan.Versions{Talos: talos, Schematic: schematic, Kubernetes: kubernetes}
	}
	for name, test := range map[string]struct {
		first, last cluster.Variant
		change      func(*CheckUpgradeInput)
		want        []string
	}{
		"another architecture":   {first: a, last: a, want: []string{"v1.13.9 a", "v1.14.1 a"}},
		"extensions of its own":  {first: b, last: b, want: []string{"v1.13.9 a", "v1.13.9 b", "v1.14.1 a", "v1.14.1 b"}},
		"extensions that change": {first: b, last: c, want: []string{"v1.13.9 a", "v1.13.9 b", "v1.14.1 a", "v1.14.1 b", "v1.14.1 c"}},
		"no node of the group": {
			first: b, last: b, want: []string{"v1.13.9 a", "v1.14.1 a"}, change: func(in *CheckUpgradeInput) { in.Nodes = fixture.Planes },
		},
		"only Kubernetes": {first: b, last: b, change: func(in *CheckUpgradeInput) { in.Stages = in.Stages[2:] }},
		"the cluster's own changes": {
			first: b, last: b, want: []string{"v1.13.5 c", "v1.13.5 b", "v1.14.1 c", "v1.14.1 b"},
			change: func(in *CheckUpgradeInput) {
				in.Last.Pinned.Schematic, in.Last.Pinned.InstallerImage = schematicC, fakeInstaller+schematicC+":v1.14.1"
				in.Stages = []upgradeplan.Stage{
					{Kind: upgradeplan.StageTalos, From: v("v1.13.5", fixture.SchematicA, "v1.35.1"), To: v("v1.13.5", schematicC, "v1.35.1")},
					{Kind: upgradeplan.StageTalos, From: v("v1.13.5", schematicC, "v1.35.1"), To: v("v1.14.1", schematicC, "v1.36.2")},
				}
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Scaler = "v1.36.0"
			in := checkInput(s)
			varied(s, &in, test.first, test.last)
			if test.change != nil {
				test.change(&in)
			}
			out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
			fixture.WantType(t, err, "")
			if len(out.Problems) > 0 {
				t.Errorf("%+v", out.Problems)
			}
			if diff := cmp.Diff(test.want, asked(s)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// A missing installer is reported with its group, and does not count for the disks of other groups.
func TestInstallerOfAGroupIsMissing(t *testing.T) {
	s := fixture.New()
	s.Scaler = "v1.36.0"
	in := checkInput(s)
	varied(s, &in, cluster.Variant{Schematic: fixture.SchematicB}, cluster.Variant{Schematic: fixture.SchematicB})
	for _, image := range []string{fixture.SchematicA + ":v1.13.9", fixture.SchematicA + ":v1.14.1", fixture.SchematicB + ":v1.14.1"} {
		s.Installers = append(s.Installers, fakeInstaller+image)
	}
	s.Inspected.Nodes["192.0.2.11"] = live.Inspection{FreeBytes: 300 << 20, DiskBytes: 20 << 30}
	s.Inspected.Nodes["192.0.2.1"] = live.Inspection{FreeBytes: 300 << 20, DiskBytes: 20 << 30}
	out, err := fixture.Act(t, activitiesOf(s).CheckUpgrade, in)
	fixture.WantType(t, err, "")
	want := map[string]string{
		"images":        fakeInstaller + fixture.SchematicB + ":v1.13.9 of worker: look for the installer",
		"demo-worker-1": "needs 1862 (900 for the installer of v1.13.9, by estimate, 450 for the installer of v1.14.1, 512 for 2 images",
		"demo-cp-1":     "needs 2180 (450 for the installer of v1.13.9, 450 for the installer of v1.14.1, 1280 for 5 images",
	}
	if len(out.Problems) != len(want) {
		t.Errorf("%+v", out.Problems)
	}
	for _, p := range out.Problems {
		if !strings.Contains(p.Reason, want[p.Field]) || want[p.Field] == "" {
			t.Errorf("%s: %s, want %q", p.Field, p.Reason, want[p.Field])
		}
	}
}
