package driftplan

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

func driftLines(all []Difference) []string {
	var out []string
	for _, d := range all {
		line := d.String()
		for mark, set := range map[string]bool{" (correctable)": d.Correctable, " (blocks)": d.Blocks} {
			if set {
				line += mark
			}
		}
		out = append(out, line)
		if d.Remedy == "" {
			out = append(out, "no remedy")
		}
	}
	return out
}

func TestNodeDrift(t *testing.T) {
	want := plan.Versions{Talos: "v1.13.9", Schematic: "aaaaaaaaaaaaaaaa", Kubernetes: "v1.35.2"}
	good := upgradeplan.UpgradeNode{
		Name: "n", Role: cluster.RoleControlPlane, Talos: want.Talos, Schematic: want.Schematic, Kubelet: want.Kubernetes, APIServer: want.Kubernetes,
		ControllerManager: want.Kubernetes, Scheduler: want.Kubernetes, ConfigSHA256: "1", WantSHA256: "1",
	}
	for name, tc := range map[string]struct {
		change func(*upgradeplan.UpgradeNode)
		want   []string
	}{
		"as recorded": {func(*upgradeplan.UpgradeNode) {}, nil},
		"no answer":   {func(n *upgradeplan.UpgradeNode) { *n = upgradeplan.UpgradeNode{Name: "n", Problem: "silent"} }, nil},
		"older": {func(n *upgradeplan.UpgradeNode) { n.Talos, n.ConfigSHA256 = "v1.13.8", "2" }, []string{
			"node n: Talos v1.13.8 instead of v1.13.9 (blocks)",
		}},
		"newer by hand": {func(n *upgradeplan.UpgradeNode) { n.Scheduler = "v1.35.3" }, []string{"node n: kube-scheduler v1.35.3 instead of v1.35.2 (blocks)"}},
		"other extensions": {func(n *upgradeplan.UpgradeNode) { n.Schematic = "bbbbbbbbbbbbbbbb" }, []string{
			"node n: schematic bbbbbbbbbbbb instead of aaaaaaaaaaaa (blocks)",
		}},
		"older, and a missed reboot": {func(n *upgradeplan.UpgradeNode) { n.Talos, n.ConfigSHA256, n.NeedsReboot = "v1.13.8", "2", true }, []string{
			"node n: Talos v1.13.8 instead of v1.13.9 (blocks)", "node n: another machine config; the recorded one needs a reboot (blocks)",
		}},
		"config": {func(n *upgradeplan.UpgradeNode) { n.ConfigSHA256 = "2" }, []string{"node n: another machine config (blocks)"}},
	} {
		n := good
		tc.change(&n)
		if diff := cmp.Diff(tc.want, driftLines(NodeDrift("demo", n, want))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func driftSpec() cluster.Spec {
	taint := func(key, effect string) cluster.Taint { return cluster.Taint{Key: key, Effect: effect} }
	return cluster.Cluster{Spec: cluster.Spec{
		Cloud:        cluster.Cloud{Zone: "z1"},
		ControlPlane: cluster.ControlPlane{Replicas: 1, Flavor: "small"},
		NodeGroups: []cluster.NodeGroup{{
			Name: "web", Flavor: "small", Min: 2, Max: 3, Labels: map[string]string{"a": "1", "b": "2"},
			Taints: []cluster.Taint{taint("x", "NoSchedule"), taint("y", "NoExecute"), taint("node.cilium.io/agent-not-ready", "NoExecute")},
		}},
	}}.Normalise().Spec
}

func TestNodeObjectDrift(t *testing.T) {
	s := driftSpec()
	got := driftLines(NodeObjectDrift("n", s, "web", map[string]string{"a": "0", "other": "stays"}, []cluster.Taint{{Key: "other", Effect: "NoSchedule"}}))
	want := []string{
		"node n: lacks the label a=1 (correctable)", "node n: lacks the label b=2 (correctable)", "node n: lacks the taint x:NoSchedule",
		"node n: lacks the taint y:NoExecute",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := NodeObjectDrift("n", s, "web", map[string]string{"a": "1", "b": "2", "c": "3"}, s.NodeGroups[0].Taints); len(got) > 0 {
		t.Errorf("a node as wanted: %+v", got)
	}
	if got := NodeObjectDrift("n", s, cluster.ControlPlaneGroup, nil, nil); len(got) > 0 {
		t.Errorf("a control plane: %+v", got)
	}
}

func TestMachineDrift(t *testing.T) {
	s := driftSpec()
	groups := []string{cluster.ControlPlaneGroup, "web"}
	joined := func(id, group string) GroupMachine { return GroupMachine{ID: id, Name: id, Group: group, Joined: true} }
	member := []GroupMachine{joined("c", cluster.ControlPlaneGroup), joined("w1", "web"), joined("w2", "web")}
	there := []CloudMachine{{ID: "c", Flavor: "small", Zone: "z1"}, {ID: "w1", Flavor: "small", Zone: "z1"}, {ID: "w2", Flavor: "small", Zone: "z1"}}
	for name, tc := range map[string]struct {
		members  []GroupMachine
		machines []CloudMachine
		want     []string
	}{
		"as recorded": {member, there, nil},
		"deleted": {member, there[2:], []string{
			"node c: its machine was deleted", "node w1: its machine was deleted (correctable)",
		}},
		"stopped and resized": {member, []CloudMachine{there[0], {ID: "w1", Stopped: true}, {ID: "w2", Flavor: "large", Zone: "z1"}}, []string{
			"node w1: its machine was stopped", "node w2: its machine is a large, which its group does not have",
		}},
		"in another zone": {member, []CloudMachine{{ID: "c", Zone: "z2"}, there[1], there[2]}, []string{
			"node c: its machine is in the zone z2, which its group does not have",
		}},
		"still being made": {append(slices.Clone(member), GroupMachine{ID: "w3", Group: "web"}), there, nil},
		"needed and not joined": {[]GroupMachine{{ID: "c", Group: cluster.ControlPlaneGroup}, member[1], {ID: "w3", Group: "web"}}, there, []string{
			"group cp: 0 joined control planes instead of 1", "group web: 1 machine, fewer than its min of 2",
		}},
		"too few and too many": {append(slices.Clone(member), joined("w3", "web"), joined("w4", "web"))[1:], append(slices.Clone(there),
			CloudMachine{ID: "w3"}, CloudMachine{ID: "w4"}), []string{
			"group cp: 0 control planes instead of 1 (correctable)", "group web: 4 machines, more than its max of 3",
		}},
	} {
		if diff := cmp.Diff(tc.want, driftLines(MachineDrift("demo", s, groups, tc.members, tc.machines))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if got := MachineDrift("demo", s, groups[:1], member[:1], there); len(got) > 0 {
		t.Errorf("a group that did not answer: %+v", got)
	}
	joining := []GroupMachine{{ID: "c", Group: cluster.ControlPlaneGroup}, member[1], {ID: "w3", Group: "web"}}
	if got := MachineDrift("demo", s, groups, joining, there); len(got) != 2 || !got[0].Watched || !got[1].Watched {
		t.Errorf("the status would keep machines as missing that have joined since: %+v", got)
	}
}

func TestNewerNodesBlock(t *testing.T) {
	correctable := Difference{Where: "a", Correctable: true}
	if got := Correctable([]Difference{correctable, {Where: "b"}}); len(got) != 1 || got[0] != correctable {
		t.Errorf("%+v", got)
	}
	if got := Correctable([]Difference{correctable, {Where: "b", Blocks: true}}); len(got) != 0 {
		t.Errorf("%+v", got)
	}
}

func TestStoredRemediesAreRecognised(t *testing.T) {
	for stored, want := range map[string]remedy.Remedy{"ichor apply -f FILE": RemedyApply, "ichor apply -f FILE --restore": RemedyReapply} {
		var d Difference
		if err := json.Unmarshal([]byte(`{"remedy": "`+stored+`"}`), &d); err != nil || d.Remedy != want {
			t.Errorf("%s is read as %s, %v", stored, d.Remedy, err)
		}
	}
}
