package cloudact_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestDisksSmallerThanTheImage(t *testing.T) {
	spec := func(provider, flavor string, gib int, image string) cluster.Spec {
		return cluster.Spec{
			Cloud: cluster.Cloud{Provider: provider}, ControlPlane: cluster.ControlPlane{Flavor: flavor, DiskGiB: gib},
			NodeGroups: []cluster.NodeGroup{{Name: "g", Flavor: flavor, DiskGiB: gib, Image: image}},
		}
	}
	both := []string{"spec.controlPlane.diskGiB", "spec.nodeGroups[0].diskGiB"}
	for name, tc := range map[string]struct {
		had, want cluster.Spec
		refused   []string
	}{
		"amd64":              {want: spec("aws", "x86", 10, ""), refused: both},
		"large enough":       {want: spec("aws", "x86", 11, "")},
		"default":            {want: spec("aws", "x86", 0, "")},
		"arm64":              {want: spec("aws", "arm", 10, "")},
		"another cloud":      {want: spec("cloudscale", "x86", 10, "")},
		"a custom image":     {want: spec("aws", "x86", 10, "ami-1"), refused: both[:1]},
		"the cluster has it": {had: spec("aws", "x86", 10, ""), want: spec("aws", "x86", 10, "")},
		"it shrinks":         {had: spec("aws", "x86", 20, ""), want: spec("aws", "x86", 10, ""), refused: both},
		"from arm64":         {had: spec("aws", "arm", 10, ""), want: spec("aws", "x86", 10, ""), refused: both},
		"from its own image": {had: spec("aws", "x86", 10, "ami-1"), want: spec("aws", "x86", 10, ""), refused: both[1:]},
	} {
		var got []string
		for _, p := range cloudact.TooSmall(tc.had, tc.want, fixture.MixedFlavors) {
			got = append(got, p.Field)
		}
		if diff := cmp.Diff(tc.refused, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
