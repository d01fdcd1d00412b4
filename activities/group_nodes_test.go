package activities

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

func TestWatchNodes(t *testing.T) {
	ready := []cluster.KubeNode{{Name: "demo-worker-a", Ready: true}, {Name: "demo-worker-b", Ready: true}}
	down := []cluster.KubeNode{{Name: "demo-worker-a", Ready: true}, {Name: "demo-worker-b"}}
	silent := fault.New(fault.Unavailable, "list nodes", "refused")
	for _, tc := range []struct {
		name  string
		nodes []cluster.KubeNode
		err   error
		known NodesSeen
		want  NodesSeen
		kind  fault.Kind // of the error: NotYet is no change
	}{
		{name: "all ready", nodes: ready, kind: fault.NotYet},
		{name: "one stops to be", nodes: down, want: NodesSeen{Down: []string{"b"}}},
		{name: "that is known", nodes: down, known: NodesSeen{Down: []string{"b"}}, kind: fault.NotYet},
		{name: "it comes back", nodes: ready, known: NodesSeen{Down: []string{"b"}}},
		{name: "its object was deleted", nodes: ready[:1], want: NodesSeen{Down: []string{"b"}}},
		{name: "the API is silent", err: silent, known: NodesSeen{Down: []string{"b"}}, want: NodesSeen{Silent: true, Down: []string{"b"}}},
		{name: "still silent", err: silent, known: NodesSeen{Silent: true}, kind: fault.NotYet},
		{name: "it answers again", nodes: ready, known: NodesSeen{Silent: true}},
		{name: "refused", err: fault.New(fault.Unauthorized, "list nodes", "forbidden"), kind: fault.Unauthorized},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &groupFixture{nodes: tc.nodes, nodesErr: tc.err}
			w := &Watch{Kube: s.kube().Clients, Timing: Timing{Nodes: 3 * time.Millisecond}}
			var got NodesSeen
			err := s.run(t, func(ctx context.Context) (err error) {
				got, err = w.WatchNodes(ctx, WatchNodesInput{
					Cluster: testRef, Group: "worker", Kube: KubeTarget{Ref: testRef}, Prefix: "demo-worker-", Nodes: []string{"a", "b"}, Known: tc.known,
				})
				return err
			})
			wantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
