package nodegroup

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// The template has the lowest resources of all real nodes.
func TestLearnFrom(t *testing.T) {
	learned := &cluster.NodeTemplate{Capacity: cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 8000, Pods: 110}}
	n := &nodeTemplate{group: &group{memberList: memberList{state: api.GroupState{Template: learned}}}}
	n.correctTemplate(nil)
	if n.state.Generation != 0 {
		t.Error("nothing was learnt, but the generation grew")
	}
	n.correctTemplate(&activities.Observed{Capacity: cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 7000, Pods: 200}})
	n.correctTemplate(&activities.Observed{Capacity: cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 7500}})
	want := cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 7000, Pods: 110}
	if got := n.state.Template; got.Capacity != want || !got.Observed || n.state.Generation != 1 {
		t.Errorf("template %+v, generation %d", got, n.state.Generation)
	}
}

// What real nodes have shown holds for their basis only, and only nodes of the group's own flavor and basis are asked.
func TestTemplateFollowsItsModels(t *testing.T) {
	size := func(memory int64) cluster.NodeResources { return cluster.NodeResources{MemoryBytes: memory} }
	hour := func(h int) time.Time { return time.Date(2026, 1, 1, h, 0, 0, 0, time.UTC) }
	n := &nodeTemplate{group: &group{}}
	n.in = api.GroupInput{Flavor: "own", Zone: "home", Zones: []string{"b", "c"}, Alternatives: []cluster.Alternative{{Flavor: "other"}}}
	fetch := func(basis string, at int) {
		n.state.Learned = hour(at)
		n.adoptTemplate(cluster.NodeTemplate{Basis: basis, Allocatable: size(8000)})
	}
	want := func(step string, memory int64, real bool) {
		t.Helper()
		if got := n.state.Template; got.Allocatable.MemoryBytes != memory || (got.Real != nil) != real {
			t.Errorf("%s: %+v", step, got)
		}
	}

	n.state.Template, n.state.Learned = &cluster.NodeTemplate{Allocatable: size(2000), Observed: true}, hour(1)
	if n.renewOldTemplate(activities.InspectGroupResult{}); n.state.Learned.IsZero() {
		t.Error("the answer of an older worker renews the template, so its histories do not replay")
	}
	if n.renewOldTemplate(activities.InspectGroupResult{Flavor: "own"}); !n.state.Learned.IsZero() {
		t.Error("the template of an older worker stays")
	}
	fetch("a", 2)
	want("after an older worker has lowered it", 8000, false)
	n.correctTemplate(&activities.Observed{Allocatable: size(2000)})
	want("an older worker counts all nodes", 8000, false)
	n.correctTemplate(&activities.Observed{Allocatable: size(7000), Basis: "a"})
	want("a model", 7000, true)
	n.state.Template = nil
	fetch("a", 3)
	want("a change of something else", 7000, true)
	fetch("b", 5)
	n.correctTemplate(&activities.Observed{Allocatable: size(7000), Basis: "a"})
	want("another basis", 8000, false)

	for id, m := range map[string]api.Member{
		"model": {Begun: hour(6)}, "next zone": {Begun: hour(6), Choice: 1}, "alternative": {Begun: hour(6), Choice: 2}, "before": {Begun: hour(4)},
	} {
		m.ID = id
		n.state.Members = append(n.state.Members, &m)
	}
	if got := slices.Sorted(slices.Values(n.models().Except)); !slices.Equal(got, []string{"alternative", "before"}) {
		t.Errorf("no models are %q", got)
	}
	if in := n.templateInput(); in.Zone != "b" || !in.Mixed {
		t.Errorf("input %+v", in)
	}
}
