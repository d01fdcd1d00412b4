package nodegroup

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A plan replaces the machines of a group when a setting changes that they keep, and for no other field. Zones are
// compared machine by machine.
func TestPlansKnowTheSettingsOfMachines(t *testing.T) {
	settings := func(s cluster.Spec) string {
		return runbook.MachineSettings(runbook.GroupInputs{Spec: s}.Worker(s.NodeGroups[0]))
	}
	was := cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "worker", Flavor: "small", Max: 3}}}
	for i := range reflect.TypeFor[cluster.NodeGroup]().NumField() {
		f := reflect.TypeFor[cluster.NodeGroup]().Field(i)
		if f.Name == "Name" || f.Name == "Zone" || f.Name == "Zones" || f.Type.Kind() == reflect.Map {
			continue
		}
		want := cluster.Spec{NodeGroups: slices.Clone(was.NodeGroups)}
		fillIn(t, reflect.ValueOf(&want.NodeGroups[0]).Elem().Field(i))
		if f.Name == "AntiAffinity" {
			want.NodeGroups[0].AntiAffinity = new(bool) // true is the default
		}
		planned, has := len(plan.ReplacedGroups(was, want)) > 0, settings(was) != settings(want)
		if planned != has {
			t.Errorf("%s: the plan replaces machines: %t; a machine keeps it: %t", f.Name, planned, has)
		}
	}
}

// Wherever a group creates a machine, and of whichever flavor, the plan of the next upgrade lets it stay.
func TestCreatedMachinesMayStay(t *testing.T) {
	zone, flavor := rapid.SampledFrom([]string{"", "a", "b", "c"}), rapid.SampledFrom([]string{"", "large", "huge"})
	rapid.Check(t, func(t *rapid.T) {
		ng := cluster.NodeGroup{Name: "worker", Flavor: "small", Max: 3, Zone: zone.Draw(t, "zone")}
		ng.Zones = rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), 0, 3, rapid.ID[string]).Draw(t, "zones")
		for range rapid.IntRange(0, 3).Draw(t, "alternatives") {
			ng.Alternatives = append(ng.Alternatives, cluster.Alternative{Zone: zone.Draw(t, "other zone"), Flavor: flavor.Draw(t, "other flavor")})
		}
		spec := cluster.Spec{Cloud: cluster.Cloud{Zone: "a"}, NodeGroups: []cluster.NodeGroup{ng}}
		g := &group{memberList: memberList{in: runbook.GroupInputs{Spec: spec}.Worker(ng)}}
		g.placesBySlot = rapid.Bool().Draw(t, "by slot")
		m := &api.Member{Slot: rapid.IntRange(0, 9).Draw(t, "slot")}
		g.place(m)
		for more := true; more; more = g.placeElsewhere(m) {
			if flavor, zone := g.flavorAndZone(m); !plan.MayHave(spec, "worker", flavor, zone) {
				t.Fatalf("a machine %s in %s would be replaced at once", flavor, zone)
			}
		}
	})
}
