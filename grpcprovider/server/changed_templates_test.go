package server_test

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The autoscaler expects the next node of an empty group to be like its last one, until the group is missing
// in one loop.
func TestARenewedEmptyGroupIsMissingOnce(t *testing.T) {
	source := newFake()
	f := serve(t, source, nil)
	change := func(edit func(*provider.Group)) {
		g := *source.groups[1]
		if g.Facts.Template != nil {
			next := *g.Facts.Template
			g.Facts.Template = &next
		}
		edit(&g)
		source.groups = []*provider.Group{source.groups[0], &g}
	}
	taint := func(key string) func(*provider.Group) {
		return func(g *provider.Group) { g.Facts.Template.Taints = []cluster.Taint{{Key: key, Effect: "NoSchedule"}} }
	}
	template, instances := source.groups[1].Facts.Template, source.groups[1].Instances
	template.SizeDigest = "first"
	fill := func(g *provider.Group) { g.Instances = instances }
	empty := func(g *provider.Group) { g.Instances = nil }
	if _, err := f.call(t, "Refresh", nil); err != nil { // the first loop is another test's
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		edit func(*provider.Group)
		want bool
	}{
		{"the first look", func(*provider.Group) {}, true},
		{"a taint while there are nodes", taint("a"), true},
		{"the last node has gone", func(g *provider.Group) { g.Instances, g.Target = nil, 0 }, false},
		{"the loop after", func(*provider.Group) {}, true},
		{"a taint while there is none", taint("b"), false},
		{"the loop after", func(*provider.Group) {}, true},
		{"real nodes corrected the size", func(g *provider.Group) { g.Facts.Template.Allocatable.MemoryBytes--; g.Facts.Template.Observed = true }, true},
		{"another flavor", func(g *provider.Group) { g.Facts.Flavor = "flex-16-8" }, false},
		{"the template is learned anew", func(g *provider.Group) { g.Facts.Template = nil }, true},
		{"and is another one", func(g *provider.Group) { g.Facts.Template = template }, false},
		{"the loop after", func(*provider.Group) {}, true},
		{"another disk", func(g *provider.Group) { g.Facts.Template.SizeDigest = "second" }, false},
		{"a resource", func(g *provider.Group) { g.Facts.Template.ExtraResources = []cluster.Amount{{Name: "a.b/c", Value: 1}} }, false},
		{"without it", func(g *provider.Group) { g.Facts.Template.ExtraResources = nil }, false},
		{"without labels", func(g *provider.Group) { g.Facts.Template.Labels = nil }, false},
		{"a node like the template", fill, true},
		{"it has gone", empty, true},
		{"alternatives", func(g *provider.Group) { g.Facts.Template.Mixed = true }, false},
		{"a node that may be of one", fill, true},
		{"it has gone", empty, false},
	} {
		change(step.edit)
		if _, err := f.call(t, "Refresh", nil); err != nil {
			t.Fatal(err)
		}
		for range 2 { // as often as it is asked
			out, err := f.call(t, "NodeGroups", nil)
			var groups pb.NodeGroupsResponse
			if err == nil {
				err = proto.Unmarshal(out, &groups)
			}
			if err != nil {
				t.Fatal(err)
			}
			if have := len(groups.GetNodeGroups()) == 2; have != step.want {
				t.Errorf("%s: shown %t, want %t", step.name, have, step.want)
			}
		}
		if _, err := f.call(t, "NodeGroupTargetSize", msg{}.text(1, "demo/worker")); err != nil {
			t.Errorf("%s: %v", step.name, err)
		}
	}
}

// A provider that has just started does not know which node the autoscaler expects.
func TestEmptyGroupsAreMissingInTheFirstLoop(t *testing.T) {
	source := newFake()
	full, empty := *source.groups[0], *source.groups[1]
	full.Instances, empty.Instances, empty.Target = empty.Instances, nil, 0
	source.groups = []*provider.Group{&full, &empty}
	f := serve(t, source, nil)
	for loop, want := range []int{1, 2, 2} {
		if _, err := f.call(t, "Refresh", nil); err != nil {
			t.Fatal(err)
		}
		out, err := f.call(t, "NodeGroups", nil)
		var groups pb.NodeGroupsResponse
		if err == nil {
			err = proto.Unmarshal(out, &groups)
		}
		if err != nil {
			t.Fatal(err)
		}
		if have := len(groups.GetNodeGroups()); have != want {
			t.Errorf("loop %d: %d groups, want %d", loop+1, have, want)
		}
	}
}

// An empty group has the size of the real nodes of any group with its basis, so that the autoscaler balances the two.
func TestTemplateHasTheSizeOfRealNodes(t *testing.T) {
	source := newFake()
	f := serve(t, source, nil)
	empty, other := source.groups[1], *source.groups[1]
	empty.Facts.Template.SizeDigest = "same"
	empty.Facts.Template.ExtraResources = []cluster.Amount{{Name: "hugepages-2Mi", Value: 1 << 30}}
	real := cluster.NodeResources{StorageBytes: 12345}
	for _, basis := range []string{"other", "same"} {
		sibling := other
		sibling.ID = "demo/sibling"
		sibling.Facts.Template = &cluster.NodeTemplate{SizeDigest: basis, Real: &cluster.NodeSize{Capacity: real, Allocatable: real}}
		source.groups = []*provider.Group{empty, &sibling}
		_, refreshErr := f.call(t, "Refresh", nil)
		out, err := f.call(t, "NodeGroupTemplateNodeInfo", msg{}.text(1, empty.ID))
		var answer pb.NodeGroupTemplateNodeInfoResponse
		var node corev1.Node
		if err := errors.Join(refreshErr, err, proto.Unmarshal(out, &answer), node.Unmarshal(answer.GetNodeBytes())); err != nil {
			t.Fatal(err)
		}
		for _, list := range []corev1.ResourceList{node.Status.Capacity, node.Status.Allocatable} {
			pages := list["hugepages-2Mi"]
			if (list.StorageEphemeral().Value() == 12345) != (basis == "same") || list.Cpu().IsZero() || pages.String() != "1Gi" {
				t.Errorf("beside a group of the %s basis: %v", basis, list)
			}
		}
	}
}
