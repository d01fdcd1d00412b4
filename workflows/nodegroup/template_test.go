package nodegroup

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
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
	n.correctTemplate(&watch.Observed{Capacity: cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 7000, Pods: 200}})
	n.correctTemplate(&watch.Observed{Capacity: cluster.NodeResources{MilliCPU: 4000, MemoryBytes: 7500}})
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
		n.state.TemplateFetched = hour(at)
		n.adoptTemplate(cluster.NodeTemplate{SizeDigest: basis, Hardware: basis, Allocatable: size(8000)})
	}
	want := func(step string, memory int64, real bool) {
		t.Helper()
		if got := n.state.Template; got.Allocatable.MemoryBytes != memory || (got.Real != nil) != real {
			t.Errorf("%s: %+v", step, got)
		}
	}

	fetch("a", 2)
	n.correctTemplate(&watch.Observed{Allocatable: size(2000), SizeDigest: "other"})
	want("nodes of another basis", 8000, false)
	n.correctTemplate(&watch.Observed{Allocatable: size(7000), SizeDigest: "a"})
	want("a model", 7000, true)
	n.state.Template = nil
	fetch("a", 3)
	want("a change of something else", 7000, true)
	fetch("b", 5)
	n.correctTemplate(&watch.Observed{Allocatable: size(7000), SizeDigest: "a"})
	want("another basis", 8000, false)

	for id, m := range map[string]api.Member{
		"model": {Begun: hour(6)}, "next zone": {Begun: hour(6), GroupMember: api.GroupMember{Zone: "c"}},
		"alternative": {Begun: hour(6), Flavor: "other"}, "before": {Begun: hour(4)},
	} {
		m.ID = id
		n.state.Members = append(n.state.Members, &m)
	}
	n.addExistingMachines(hour(6), []cloud.Machine{{Ref: cloud.MachineRef{ID: "adopted"}}})
	n.member("adopted").Adopted = false // its node is ready
	if got := slices.Sorted(slices.Values(n.models().Except)); !slices.Equal(got, []string{"adopted", "alternative", "before"}) {
		t.Errorf("no models are %q", got)
	}
	if in := n.templateInput(); in.Zone != "b" || !in.Mixed {
		t.Errorf("input %+v", in)
	}
}

// The real capacity outlasts changes that leave the hardware as it is, so that an empty group is still balanced with others.
func TestCapacityOutlastsOtherSettings(t *testing.T) {
	size := func(bytes, pods int64) cluster.NodeResources {
		return cluster.NodeResources{MemoryBytes: bytes, StorageBytes: 2 * bytes, Pods: pods}
	}
	n := &nodeTemplate{group: &group{}}
	fetch := func(basis, hardware string, allocatable, pods int64) *cluster.NodeSize {
		n.adoptTemplate(cluster.NodeTemplate{SizeDigest: basis, Hardware: hardware, Capacity: size(1000, pods), Allocatable: size(allocatable, pods)})
		return n.state.Template.Real
	}
	want := func(step string, got *cluster.NodeSize, allocatable, pods int64) {
		t.Helper()
		if got == nil || *got != (cluster.NodeSize{Capacity: size(1100, pods), Allocatable: size(allocatable, pods)}) {
			t.Errorf("%s: %+v", step, got)
		}
	}
	fetch("a", "same", 900, 50)
	n.correctTemplate(&watch.Observed{Capacity: size(1100, 50), Allocatable: size(1000, 50), SizeDigest: "a"})
	want("more pods", fetch("b", "same", 900, 110), 990, 110)
	want("a larger reservation", fetch("c", "same", 500, 110), 550, 110)
	n.correctTemplate(&watch.Observed{Capacity: size(1100, 110), Allocatable: size(600, 110), SizeDigest: "c"})
	want("a new node", n.state.Template.Real, 600, 110)
	if got := fetch("d", "other", 500, 110); got != nil {
		t.Errorf("other hardware: %+v", got)
	}
}

func TestIncompleteTemplateIsFetchedAgain(t *testing.T) {
	n := &nodeTemplate{group: &group{}}
	n.state.TemplateFetched = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		incomplete bool
		age        time.Duration
		want       bool
	}{{false, time.Hour, false}, {true, time.Minute, false}, {true, time.Hour, true}, {false, 2 * maxRunAge, true}} {
		n.state.Template = &cluster.NodeTemplate{Incomplete: tc.incomplete}
		if got := n.needsTemplate(n.state.TemplateFetched.Add(tc.age)); got != tc.want {
			t.Errorf("%+v: %t", tc, got)
		}
	}
}
