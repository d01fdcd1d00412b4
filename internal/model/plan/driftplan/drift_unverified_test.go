package driftplan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

func TestUnverified(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cluster.Spec)
		want   []string
	}{
		"no setting of machines": {func(s *cluster.Spec) { s.NodeGroups[0].Max, s.NodeGroups[0].Labels = 9, nil }, nil},
		"a flavor always counts": {func(s *cluster.Spec) { s.NodeGroups[0].Flavor = "large" }, nil},
		"a removed group":        {func(s *cluster.Spec) { s.NodeGroups = nil }, nil},
		"disk and spot":          {func(s *cluster.Spec) { s.ControlPlane.DiskGiB, s.NodeGroups[0].Spot = 99, true }, []string{"cp/disk", "web/spot"}},
		"a new group": {
			func(s *cluster.Spec) { s.NodeGroups[0].Name = "db" }, []string{"db/anti-affinity", "db/disk", "db/image", "db/networks", "db/spot", "db/zone"},
		},
	} {
		want := driftSpec()
		tc.change(&want)
		if diff := cmp.Diff(tc.want, plan.Unverified(driftSpec(), want)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// A change that moves no control plane for an even spread cannot demand one, and its revert would fail in the same way.
func TestUnverifiedSpread(t *testing.T) {
	planes := func(replicas int, zones ...string) cluster.Spec {
		s := driftSpec()
		s.ControlPlane.Replicas, s.ControlPlane.Zones = replicas, zones
		return s
	}
	for name, tc := range map[string]struct {
		was  cluster.Spec
		want []string
	}{
		"an added zone":              {planes(3, "z1", "z2"), []string{"cp/spread", "cp/zone"}},
		"another order":              {planes(3, "z3", "z2", "z1"), []string{"cp/zone"}},
		"new ones avoid a full zone": {planes(1), []string{"cp/zone"}},
	} {
		if diff := cmp.Diff(tc.want, plan.Unverified(tc.was, planes(3, "z1", "z2", "z3"))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDemand(t *testing.T) {
	disk := Difference{Group: "web", Check: plan.CheckDisk, Tolerated: true}
	all := []Difference{
		disk,
		{Group: "db", Check: plan.CheckDisk, Tolerated: true},
		{Group: "web", Check: plan.CheckSpot, Tolerated: true},
		{Group: cluster.ControlPlaneGroup, Check: plan.CheckSpread, Tolerated: true},
		{Check: plan.CheckManifests, Tolerated: true},
	}
	disk.Tolerated = false
	if diff := cmp.Diff([]Difference{disk}, Unmet(EnforceUnverified(all, []string{"web/disk"}))); diff != "" {
		t.Errorf("unmet (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"db/disk", "web/disk", "web/spot"}, UnverifiedAtCreation(all)); diff != "" {
		t.Errorf("at a creation (-want +got):\n%s", diff)
	}
}
