package cloudact_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestAdoptMachinesNeedsACloudThatCan(t *testing.T) {
	c := &cloudact.Cloud{Clouds: &askable{}}
	err := fixture.Run(t, func(ctx context.Context) error {
		_, err := c.AdoptMachines(ctx, cloudact.AdoptMachinesInput{Cloud: cluster.Cloud{Provider: "nimbus"}, Owner: workers})
		return err
	})
	fixture.WantType(t, err, fault.Invalid, "nimbus")
}

func TestUnknownFlavorsOfAlternatives(t *testing.T) {
	spec := cluster.Spec{
		Cloud: cluster.Cloud{Zone: "lpg1"}, ControlPlane: cluster.ControlPlane{Flavor: "a"},
		NodeGroups: []cluster.NodeGroup{{
			Flavor:       "a",
			Alternatives: []cluster.Alternative{{Flavor: "b"}, {Flavor: "none"}, {Zone: "rma1"}, {Zone: "rma1", Flavor: "b"}},
		}},
	}
	got := cloudact.UnknownFlavors(spec, []cloud.Flavor{{Name: "a", Zones: []string{"lpg1"}}, {Name: "b", Zones: []string{"lpg1", "rma1"}}})
	want := activities.ProblemList{
		{Field: "spec.nodeGroups[0].alternatives[1].flavor", Reason: `the cloud has no flavor "none"; it has a, b`},
		{Field: "spec.nodeGroups[0].alternatives[2].flavor", Reason: `flavor "a" is not offered in zone "rma1", only in lpg1`},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

func TestSmallerAlternatives(t *testing.T) {
	flavors := []cloud.Flavor{
		{Name: "own", VCPUs: 4, MemoryMiB: 8, GPUs: 1},
		{Name: "equal", VCPUs: 4, MemoryMiB: 8, GPUs: 1},
		{Name: "larger", VCPUs: 8, MemoryMiB: 16, GPUs: 1},
		{Name: "cpus", VCPUs: 2, MemoryMiB: 16, GPUs: 1},
		{Name: "memory", VCPUs: 8, MemoryMiB: 4, GPUs: 1},
		{Name: "gpus", VCPUs: 4, MemoryMiB: 8},
		{Name: "radeon", VCPUs: 4, MemoryMiB: 8, GPUs: 1, GPUName: "AMD Radeon Pro V520"},
	}
	spec := func(own, other string, least int) cluster.Spec {
		return cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "g", Flavor: own, Min: least, Max: 2, Alternatives: []cluster.Alternative{{Flavor: other}}}}}
	}
	for name, tc := range map[string]struct {
		had, want cluster.Spec
		refused   int
	}{
		"equal":                  {want: spec("own", "equal", 0)},
		"larger":                 {want: spec("own", "larger", 0)},
		"only another zone":      {want: spec("own", "", 0)},
		"fewer CPUs":             {want: spec("own", "cpus", 0), refused: 1},
		"less memory":            {want: spec("own", "memory", 0), refused: 1},
		"no GPU":                 {want: spec("own", "gpus", 0), refused: 1},
		"another kind of GPU":    {want: spec("own", "radeon", 0), refused: 1},
		"a GPU more":             {want: spec("gpus", "radeon", 0)},
		"a fixed size":           {want: spec("own", "cpus", 2)},
		"the cluster has it":     {had: spec("own", "cpus", 0), want: spec("own", "cpus", 1)},
		"it has another":         {had: spec("own", "cpus", 0), want: spec("own", "memory", 0), refused: 1},
		"the own flavor is more": {had: spec("own", "equal", 0), want: spec("larger", "equal", 0), refused: 1},
	} {
		if got := cloudact.SmallerAlternatives(tc.had, tc.want, flavors); len(got) != tc.refused {
			t.Errorf("%s: %v", name, got)
		}
	}
}
