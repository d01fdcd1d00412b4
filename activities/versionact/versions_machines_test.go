package versionact_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A machine is replaced if a change takes its flavor, zone or image from its group, and if an earlier change did so that
// was stopped. One that never was as the spec says stays, as does one of which the cloud says nothing.
func TestFormerMachines(t *testing.T) {
	small := cluster.NodeGroup{Flavor: "small"}
	with := func(change func(*cluster.NodeGroup)) cluster.NodeGroup { g := small; change(&g); return g }
	large := with(func(g *cluster.NodeGroup) { g.Flavor = "large" })
	ownImage := with(func(g *cluster.NodeGroup) { g.Image = "own" })
	in := func(zones ...string) cluster.NodeGroup { return with(func(g *cluster.NodeGroup) { g.Zones = zones }) }
	spec := func(g cluster.NodeGroup) cluster.Spec {
		g.Name = "worker"
		return cluster.Spec{
			Cloud: cluster.Cloud{Zone: "z1"}, ControlPlane: cluster.ControlPlane{Flavor: g.Flavor, Zones: g.Zones}, NodeGroups: []cluster.NodeGroup{g},
		}
	}
	is := cloud.Machine{Flavor: "small", Zone: "z1", ImageID: "the cluster's"}
	own, resized, inZ9 := is, is, is
	own.ImageID, resized.Flavor, inZ9.Zone = "own", "huge", "z9"
	for name, tc := range map[string]struct {
		was, want cluster.NodeGroup
		due       string
		machine   cloud.Machine
		workers   bool
		planes    bool
	}{
		"as wanted":                        {was: small, want: small, machine: is},
		"another flavor":                   {was: small, want: large, machine: is, workers: true, planes: true},
		"another flavor, stopped":          {was: large, want: large, due: "flavor/small", machine: is, workers: true, planes: true},
		"another flavor, stopped, back":    {was: large, want: small, due: "flavor/small", machine: is},
		"resized in the console":           {was: small, want: small, machine: resized},
		"resized, and others are replaced": {was: small, want: small, due: "flavor/large", machine: resized},
		"an alternative is kept": {
			was: small, want: with(func(g *cluster.NodeGroup) {
				g.Flavor, g.Alternatives = "large", []cluster.Alternative{{Flavor: "small"}}
			}), machine: is, planes: true,
		},
		"an alternative is removed": {
			was: with(func(g *cluster.NodeGroup) { g.Alternatives = []cluster.Alternative{{Flavor: "huge"}} }), want: small, machine: resized, workers: true,
		},
		"another zone":                 {was: small, want: in("z2"), machine: is, workers: true, planes: true},
		"one of several zones":         {was: in("z1", "z2"), want: in("z2", "z1"), machine: is},
		"a zone less":                  {was: in("z1", "z2"), want: in("z2", "z3"), machine: is, workers: true, planes: true},
		"a zone less, stopped":         {was: in("z2", "z3"), want: in("z2", "z3"), due: "zone/z1", machine: is, workers: true, planes: true},
		"a zone that no spec had":      {was: in("z1", "z2"), want: in("z2", "z3"), due: "zone/z4", machine: inZ9},
		"an image of its own is new":   {was: small, want: ownImage, machine: is, workers: true},
		"the same, stopped":            {was: ownImage, want: ownImage, due: "image/", machine: is, workers: true},
		"its own image":                {was: ownImage, want: ownImage, machine: own},
		"its own image is not wanted":  {was: ownImage, want: small, machine: own, workers: true},
		"not wanted any more, stopped": {was: small, want: small, due: "image/own", machine: own, workers: true},
		"the cloud says nothing":       {was: small, want: with(func(g *cluster.NodeGroup) { g.Flavor, g.Zone, g.Image = "large", "z2", "own" })},
	} {
		for group, want := range map[string]bool{"worker": tc.workers, cluster.ControlPlaneGroup: tc.planes, "gone": false} {
			if group != "worker" && strings.HasPrefix(tc.due, "image/") {
				continue // only node groups have images of their own
			}
			kind, lost, _ := strings.Cut(tc.due, "/")
			rec := cluster.Record{Spec: spec(tc.was)}
			rec.Pending.Add(cluster.Work{Kind: cluster.WorkGroups}, cluster.Work{Kind: cluster.WorkKind(kind), Group: group, Name: lost})
			m := tc.machine
			m.Ref = cloud.MachineRef{ID: "m", Owner: cloud.Owner{Cluster: fixture.Ref, Group: group}}
			if got := versionact.FormerMachines(rec, spec(tc.want), []cloud.Machine{m}); len(got) > 0 != want {
				t.Errorf("%s: %v of group %s, want former: %t", name, got, group, want)
			}
		}
	}
}
