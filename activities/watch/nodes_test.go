package watch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestWatchNodes(t *testing.T) {
	ready := []live.KubeNode{{Name: "demo-worker-a", Ready: true}, {Name: "demo-worker-b", Ready: true}}
	down := []live.KubeNode{{Name: "demo-worker-a", Ready: true}, {Name: "demo-worker-b"}}
	silent := fault.New(fault.Unavailable, "list nodes", "refused")
	for _, tc := range []struct {
		name  string
		nodes []live.KubeNode
		err   error
		known NodesSeen
		want  NodesSeen
		kind  fault.Kind // of the error: NotYet is no change
	}{
		{name: "all ready", nodes: ready, kind: fault.NotYet},
		{name: "names of their own", nodes: []live.KubeNode{{Name: "a", Ready: true}, {Name: "b"}}, want: NodesSeen{Down: []string{"b"}}},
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
			s := &fixture.Group{NodeObjects: tc.nodes, NodesErr: tc.err}
			w := &Watch{Kube: s.Kube().Clients, Timing: wire.Timing{Nodes: 3 * time.Millisecond}}
			var got NodesSeen
			err := s.Run(t, func(ctx context.Context) (err error) {
				got, err = w.WatchNodes(ctx, WatchNodesInput{
					Cluster: fixture.Ref, Group: "worker", Kube: wire.KubeTarget{Ref: fixture.Ref}, Prefix: "demo-worker-", Nodes: []string{"a", "b"},
					Known: tc.known,
				})
				return err
			})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// However the store fails, the watch reports that, and keeps what is known.
func TestWatchNodesReportsTheStore(t *testing.T) {
	known := NodesSeen{Down: []string{"a"}, Receivers: []cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}}}
	for name, cause := range map[string]error{
		"away": fault.New(fault.Unavailable, "list", "no route"), "refuses": fault.New(fault.Unauthorized, "list", "the key has expired"),
		"without the record": fault.New(fault.NotFound, "read", "no such cluster"), "damaged": fault.New(fault.Invalid, "read", "not a record"),
		"never answers": nil,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &Watch{Kube: &activities.KubeClients{Store: fixture.FailingRecords{Err: cause}}, Timing: wire.DefaultTiming()}
				var got NodesSeen
				watch := func(known NodesSeen) error {
					return fixture.Execute(t, nil, func(ctx context.Context) (err error) {
						ctx, cancel := context.WithTimeout(ctx, time.Minute)
						defer cancel()
						got, err = w.WatchNodes(ctx,
							WatchNodesInput{Cluster: fixture.Ref, Kube: wire.KubeTarget{Ref: fixture.Ref}, Nodes: []string{"a"}, Known: known})
						return err
					})
				}
				if err := watch(known); err != nil || got.Store == "" {
					t.Fatalf("%+v, %v", got, err)
				}
				want := known
				want.Silent, want.Store = true, got.Store
				if diff := cmp.Diff(want, got); diff != "" {
					t.Error(diff)
				}
				fixture.WantType(t, watch(got), fault.NotYet)
			})
		})
	}
}
