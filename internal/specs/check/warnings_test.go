package check_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/specs/check"
)

func TestWarnings(t *testing.T) {
	instead := func(own, other string) cluster.NodeGroup {
		return cluster.NodeGroup{Flavor: own, Alternatives: []cluster.Alternative{{Flavor: other}}}
	}
	otherZone := cluster.NodeGroup{Alternatives: []cluster.Alternative{{Zone: "b"}}}
	for _, tc := range []struct {
		cloud, preset string
		group         cluster.NodeGroup
		want          string
	}{
		{cloud: "aws", group: cluster.NodeGroup{Zones: []string{"a", "b"}}, want: "a group for each zone"},
		{cloud: "aws", group: cluster.NodeGroup{Zones: []string{"a", "b"}, Min: 2}},
		{cloud: "aws", group: cluster.NodeGroup{Zones: []string{"b"}}},
		{cloud: "aws", group: otherZone},
		{cloud: "aws", group: otherZone, preset: "aws-ebs-csi-driver", want: "a pod with a volume in a"},
		{cloud: "aws", group: instead("m6i.xlarge", "m7a.xlarge")},
		{cloud: "aws", group: instead("t3.medium", "t3a.medium")},
		{cloud: "aws", group: instead("m6i.xlarge", "m6i.large"), want: "is smaller"},
		{cloud: "aws", group: instead("m6i.xlarge", "c6i.xlarge"), want: "is smaller"},
		{cloud: "aws", group: instead("m6i.12xlarge", "r6i.8xlarge"), want: "is smaller"},
		{cloud: "aws", group: instead("m7g.large", "m7g.xlarge"), want: "is larger"},
		{cloud: "aws", group: instead("g4dn.xlarge", "m6i.xlarge"), want: "check that"},
		{cloud: "aws", group: instead("g6e.xlarge", "g4dn.xlarge"), want: "check that"},
		{cloud: "aws", group: instead("g4dn.2xlarge", "g4dn.xlarge"), want: "is smaller"},
		{cloud: "aws", group: instead("m6i.xlarge", "m6i.metal"), want: "check that"},
		{cloud: "cloudscale", group: instead("flex-8-4", "plus-8-4")},
		{cloud: "cloudscale", group: instead("flex-8-4", "flex-16-2"), want: "is smaller"},
		{cloud: "cloudscale", group: instead("flex-8-4", "flex-16-4"), want: "is larger"},
		{cloud: "nimbus", group: instead("small", "large"), want: "check that"},
	} {
		tc.group.Max = 2
		got := check.Warnings(cluster.Spec{
			Cloud: cluster.Cloud{Provider: tc.cloud, Zone: "a"}, NodeGroups: []cluster.NodeGroup{tc.group}, Addons: []cluster.Addon{{Preset: tc.preset}},
		})
		if len(got) != min(len(tc.want), 1) || len(got) == 1 && !strings.Contains(got[0].Reason, tc.want) {
			t.Errorf("%+v: %v, want %q", tc.group, got, tc.want)
		}
	}
}
