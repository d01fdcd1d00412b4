package talosact_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestObserveNodes(t *testing.T) {
	s := fixture.New()
	s.Silent(fixture.Workers[1])
	s.Nodes["192.0.2.3"].Facts = live.NodeFacts{Stage: "maintenance"}
	s.ObjectsOf["demo-worker-1"].Cordoned = true
	delete(s.ObjectsOf, "demo-cp-1")
	in := talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All}
	out, err := fixture.Act(t, s.Activities().ObserveNodes, in)
	fixture.WantType(t, err, "")
	want := []upgradeplan.UpgradeNode{
		{
			Machine: "c1", Name: "demo-cp-1", Group: "cp", Role: "controlplane", Ready: true, Stage: "running", BootID: "boot-0", Talos: "v1.13.5",
			Schematic: fixture.SchematicA, Kubelet: "v1.35.1", APIServer: "v1.35.1",
		},
		{
			Machine: "c2", Name: "demo-cp-2", Group: "cp", Role: "controlplane", Ready: true, Stage: "running", BootID: "boot-0", Talos: "v1.13.5",
			Schematic: fixture.SchematicA, Kubelet: "v1.35.1", APIServer: "v1.35.1", Leader: true, NodeReady: true,
		},
		{
			Machine: "c3", Name: "demo-cp-3", Group: "cp", Role: "controlplane", Stage: "maintenance", Problem: "waits for a config (maintenance mode)",
			NodeReady: true,
		},
		{
			Machine: "w1", Name: "demo-worker-1", Group: "worker", Role: "worker", Ready: true, Stage: "running", BootID: "boot-0", Talos: "v1.13.5",
			Schematic: fixture.SchematicA, Kubelet: "v1.35.1", Cordoned: true, NodeReady: true,
		},
		{Machine: "w2", Name: "demo-worker-2", Group: "worker", Role: "worker", Problem: "dial: refused", Silent: true, NodeReady: true},
	}
	if !slices.Equal(out.Missing, []string{"demo-cp-1"}) {
		t.Errorf("without a Node object: %v", out.Missing)
	}
	wants := map[string]bool{}
	for i := range out.Nodes {
		wants[out.Nodes[i].WantSHA256] = true
		out.Nodes[i].WantSHA256 = ""
	}
	if diff := cmp.Diff(want, out.Nodes); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
	if len(wants) != len(fixture.All) || wants[""] {
		t.Errorf("the wanted digests are %v", wants)
	}

	t.Run("what is applied is what is wanted", func(t *testing.T) {
		s := fixture.New()
		u := s.Activities()
		stage := fixture.PinnedStage(t, s, "v1.13.5", "v1.36.2")
		frozen := &wire.PinnedStage{Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned}
		target := fixture.Workers[:1]
		_, err := fixture.Act(t, u.ApplyMachineConfig,
			talosact.ApplyConfigInput{NodeWorkInput: fixture.WorkOn(target[0]), Stage: frozen, Components: cluster.Components{Kubelet: "v1.35.1"}})
		fixture.WantType(t, err, "")
		same := func(in talosact.ObserveNodesInput) bool {
			t.Helper()
			in.Ref, in.Nodes = fixture.Ref, target
			out, err := fixture.Act(t, u.ObserveNodes, in)
			fixture.WantType(t, err, "")
			return out.Nodes[0].ConfigSHA256 == out.Nodes[0].WantSHA256
		}
		if !same(talosact.ObserveNodesInput{Stage: frozen, Wanted: cluster.Components{Kubelet: "v1.35.1"}}) ||
			same(talosact.ObserveNodesInput{Stage: frozen}) ||
			same(talosact.ObserveNodesInput{}) {
			t.Error("digests do not tell the stage and its components apart")
		}
	})
	t.Run("Kubernetes away", func(t *testing.T) {
		s := fixture.New()
		s.KubeErr = fault.New(fault.Unavailable, "list nodes", "refused")
		out, err := fixture.Act(t, s.Activities().ObserveNodes, in)
		fixture.WantType(t, err, "")
		if out.Unseen != "list nodes: refused" || out.Nodes[0].Talos != "v1.13.5" {
			t.Errorf("got %+v", out)
		}
	})
	t.Run("patch gone", func(t *testing.T) {
		s := fixture.New()
		s.Rec.Spec.Talos.Patches = append(s.Rec.Spec.Talos.Patches, fixture.Source("p", "1"))
		_, err := fixture.Act(t, s.Activities().ObserveNodes, in)
		fixture.WantType(t, err, fault.NotFound)
	})
}

func TestObserveManyNodes(t *testing.T) {
	s := fixture.New()
	var many []wire.UpgradeTarget
	for i := range 300 {
		w := fixture.WorkerNode(1)
		w.Node.Name = fmt.Sprint("demo-worker-", i)
		many = append(many, w)
	}
	out, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: many})
	fixture.WantType(t, err, "")
	for i, n := range out.Nodes {
		if n.Name != many[i].Node.Name {
			t.Fatalf("node %d is %s", i, n.Name)
		}
	}
}
