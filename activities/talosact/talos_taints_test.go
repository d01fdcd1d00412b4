package talosact_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Only a taint that a worker does not have yet, and that ends pods, is a reason to evict some.
func TestObserveNodesNamesTaintsThatEndPods(t *testing.T) {
	s := fixture.New()
	db, web := cluster.Taint{Key: "db", Effect: "NoExecute"}, cluster.Taint{Key: "web", Effect: "NoSchedule"}
	s.Rec.Spec.NodeGroups[0].Taints = []cluster.Taint{db, web}
	s.Nodes[fixture.Workers[0].Node.Address].Facts.Taints = []cluster.Taint{db}
	out, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.All})
	fixture.WantType(t, err, "")
	got := map[string][]cluster.Taint{}
	for _, n := range out.Nodes {
		if n.EvictFor != nil {
			got[n.Name] = n.EvictFor
		}
	}
	if diff := cmp.Diff(map[string][]cluster.Taint{fixture.Workers[1].Node.Name: {db}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
