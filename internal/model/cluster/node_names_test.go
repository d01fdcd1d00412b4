package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestGroupOfNode(t *testing.T) {
	rec := Record{Ref: Ref{Name: "demo"}, Nodes: map[string]NodeRecord{"node1": {Group: "cp"}, "demo-cp-2": {Group: "db"}}}
	for node, want := range map[string]string{
		"node1": "cp", "demo-cp-2": "db", "node3": "", "demo-cp-abcde": "cp", "demo-cp-big-abcde": "cp-big", "shop-cp-abcde": "", "demo-abcde": "", "": "",
	} {
		if got := rec.GroupOfNode(node); got != want {
			t.Errorf("%q is of group %q, want %q", node, got, want)
		}
		if got := rec.HadControlPlane([]string{"other", node}); got != (want == ControlPlaneGroup) {
			t.Errorf("%q was a control plane: %t", node, got)
		}
	}
}

func TestNameReturnsInAnotherGroup(t *testing.T) {
	rec := Record{Ref: Ref{Name: "demo"}, Survivors: Survivors{Nodes: []string{"node1", "node2"}}}
	rec.NoteNode("node1", NodeRecord{Group: ControlPlaneGroup, Disk: "a"})
	for range 2 {
		rec.NoteNode("node1", NodeRecord{Group: "db"})
	}
	want := Record{Ref: rec.Ref, Survivors: Survivors{Nodes: []string{"node2"}}, Nodes: map[string]NodeRecord{"node1": {Group: "db", WasControlPlane: true}}}
	if diff := cmp.Diff(want, rec); diff != "" || !rec.HadControlPlane([]string{"node1"}) {
		t.Errorf("the record, which must keep its older snapshots: %s", diff)
	}
}

func TestGeneratedFor(t *testing.T) {
	for name, want := range map[string]bool{"demo-cp-node2": true, "demo-a-b-node2": true, "rack-node2": false, "demo-node2": false, "node2": false} {
		if got := GeneratedFor(name, "demo", "node2"); got != want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
