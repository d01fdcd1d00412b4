package watch

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A hold that is left is seen by the group and released by an apply; no other is.
func TestLeftHolds(t *testing.T) {
	const name, old = "demo-worker-a", "demo-worker-old"
	for _, tc := range []struct {
		holder string
		others []live.KubeNode
		left   bool
		kind   fault.Kind
	}{
		{holder: ""},
		{holder: "runs"},
		{holder: "unknown", kind: fault.Unavailable},
		{holder: "ended", left: true},
		{holder: cluster.ReplacementHolder(old), others: []live.KubeNode{{Name: old, Deleting: true}}},
		{holder: cluster.ReplacementHolder(old), others: []live.KubeNode{{Name: old}}, left: true},
		{holder: cluster.ReplacementHolder(old), left: true},
	} {
		t.Run(tc.holder, func(t *testing.T) {
			nodes := append([]live.KubeNode{{Name: name, Ready: true, Cordoned: true, Holder: tc.holder, HolderCordoned: true}}, tc.others...)
			var seen []live.LeftHold
			var released []string
			if tc.left {
				seen, released = []live.LeftHold{{Node: name, Holder: tc.holder, Cordoned: true}}, []string{"release " + name + " " + tc.holder}
			}
			if diff := cmp.Diff(seen, watchedHolds(t, nodes)); diff != "" {
				t.Errorf("seen (-want +got):\n%s", diff)
			}

			s := fixture.New()
			s.ObjectsOf = map[string]*live.KubeNode{}
			for i := range nodes {
				s.ObjectsOf[nodes[i].Name] = &nodes[i]
			}
			k := &drift.Drift{Kube: s.Activities().Clients}
			k.Kube.Runs = fixture.Holders{}
			_, err := fixture.Act(t, k.RestoreNodes, drift.RestoreNodesInput{Ref: fixture.Ref})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(released, s.Held); diff != "" {
				t.Errorf("released (-want +got):\n%s", diff)
			}
		})
	}
	want := []live.LeftHold{{Node: name, Cordoned: true}}
	if diff := cmp.Diff(want, watchedHolds(t, []live.KubeNode{{Name: name, Ready: true, Deleting: true}})); diff != "" {
		t.Errorf("a member that is cordoned for a deletion (-want +got):\n%s", diff)
	}
}

// watchedHolds returns what a watch of the node "demo-worker-a" sees.
func watchedHolds(t *testing.T, nodes []live.KubeNode) []live.LeftHold {
	t.Helper()
	s := &fixture.Group{NodeObjects: nodes}
	w := &Watch{Kube: s.Kube().Clients, Timing: wire.Timing{Nodes: 3 * time.Millisecond}}
	w.Kube.Runs = fixture.Holders{}
	var got NodesSeen
	err := s.Run(t, func(ctx context.Context) (err error) {
		got, err = w.WatchNodes(ctx,
			WatchNodesInput{Cluster: fixture.Ref, Kube: wire.KubeTarget{Ref: fixture.Ref}, Prefix: "demo-worker-", Nodes: []string{"a"}})
		return err
	})
	if len(got.Holds) == 0 {
		fixture.WantType(t, err, fault.NotYet)
	}
	return got.Holds
}
