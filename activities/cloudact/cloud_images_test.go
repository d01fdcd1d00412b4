package cloudact_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Groups with another architecture or other extensions get images of their own. Groups with an
// existing image do not.
func TestImagesOfGroupsThatDiffer(t *testing.T) {
	got, err := cloudact.ResolveVersions(t.Context(), fixture.NamingFactory{}, fixture.MixedSpec(), cloud.Capabilities{}, fixture.MixedFlavors)
	if err != nil {
		t.Fatal(err)
	}
	const gpu = "siderolabs/nvidia-container-toolkit-lts+siderolabs/nvidia-open-gpu-kernel-modules-lts"
	want := cluster.Pinned{
		TalosVersion: "v1.14.1", Schematic: "ucode", Image: "ucode/", InstallerImage: "installer/ucode",
		Variants: []cluster.Variant{
			{Groups: []string{"batch", "graviton"}, Arch: "arm64", Schematic: "ucode", Image: "ucode/arm64", InstallerImage: "installer/ucode"},
			{Groups: []string{"gpu"}, Schematic: gpu, Image: gpu + "/", InstallerImage: "installer/" + gpu},
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	_, err = cloudact.ResolveVersions(t.Context(), fixture.NamingFactory{Refuses: "nvidia"}, fixture.MixedSpec(), cloud.Capabilities{}, fixture.MixedFlavors)
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "spec.nodeGroups[2]") {
		t.Errorf("an extension that there is not: %v", err)
	}
}

// Problems that only the account can show are reported with their field.
func TestChecksOfMixedGroups(t *testing.T) {
	for _, tc := range []struct {
		name string
		edit func(*cluster.Spec)
		want string
	}{
		{"as it is", func(*cluster.Spec) {}, ""},
		{"a GPU without a driver", func(s *cluster.Spec) { s.NodeGroups[2].Extensions = nil }, `spec.nodeGroups[2].extensions: flavor "gpu" has NVIDIA T4`},
		{"half a driver", func(s *cluster.Spec) { s.NodeGroups[2].Extensions = s.NodeGroups[2].Extensions[:1] }, "spec.nodeGroups[2].extensions"},
		{"the cluster's driver", func(s *cluster.Spec) {
			s.Talos.Extensions, s.NodeGroups[2].Extensions = s.NodeGroups[2].Extensions, nil
		}, ""},
		{"a schematic with unknown extensions", func(s *cluster.Spec) { s.NodeGroups[2].Extensions, s.NodeGroups[2].Schematic = nil, "abc" }, ""},
		{
			"another architecture instead", func(s *cluster.Spec) { s.NodeGroups[0].Alternatives = []cluster.Alternative{{Flavor: "arm"}} },
			`spec.nodeGroups[0].alternatives[0].flavor: flavor "arm" is arm64`,
		},
		{
			"a zone of several", func(s *cluster.Spec) { s.NodeGroups[0].Zones = []string{"a", "b"} },
			`spec.nodeGroups[0].flavor: flavor "x86-large" is not offered in zone "b"`,
		},
		{"all zones", func(s *cluster.Spec) { s.ControlPlane.Zones = []string{"a", "b"} }, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			spec := fixture.MixedSpec()
			tc.edit(&spec)
			got := cloudact.UnknownFlavors(spec, fixture.MixedFlavors).Error()
			if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// The infrastructure covers all zones in which machines may be.
func TestZonesOfTheInfrastructure(t *testing.T) {
	spec := fixture.MixedSpec()
	spec.ControlPlane.Zones = []string{"c", "a"}
	spec.NodeGroups[0].Alternatives = []cluster.Alternative{{Zone: "d"}, {Flavor: "x86"}}
	spec.NodeGroups[1].Zone = "b"
	if diff := cmp.Diff([]string{"a", "b", "c", "d"}, cloudact.InfrastructureSpec(fixture.Ref, spec).Zones); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
