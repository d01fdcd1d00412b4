package watch

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// spotCloud gives notices to machines.
type spotCloud struct {
	*fixture.Group
	ending []string
	err    error
}

func (s spotCloud) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return s, "", nil
}

func (s spotCloud) Interrupted(context.Context) ([]string, error) { return s.ending, s.err }

func TestWatchNodesReportsEndingMachines(t *testing.T) {
	refused := fault.New(fault.Unauthorized, "read notices", "not allowed")
	for _, tc := range []struct {
		name     string
		ending   []string
		err      error
		known    NodesSeen
		onDemand bool // the group has no spot machines
		want     NodesSeen
		kind     fault.Kind // of the error: NotYet is no change
	}{
		{name: "none", kind: fault.NotYet},
		{name: "one", ending: []string{"i-9", "i-2"}, want: NodesSeen{Ending: []string{"b"}}},
		{name: "that is known", ending: []string{"i-2"}, known: NodesSeen{Ending: []string{"b"}}, kind: fault.NotYet},
		{name: "another", ending: []string{"i-1"}, known: NodesSeen{Ending: []string{"b"}}, want: NodesSeen{Ending: []string{"a", "b"}}},
		{name: "one of another owner", ending: []string{"i-9"}, kind: fault.NotYet},
		{name: "the cloud refuses", ending: []string{"i-2"}, err: refused, kind: fault.NotYet},
		{name: "not a spot machine", ending: []string{"i-2"}, onDemand: true, kind: fault.NotYet},
		{
			name: "the Kubernetes API is silent", ending: []string{"i-2"}, known: NodesSeen{Silent: true, Down: []string{"a"}},
			want: NodesSeen{Silent: true, Down: []string{"a"}, Ending: []string{"b"}},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &fixture.Group{NodeObjects: []live.KubeNode{{Name: "a", Ready: true}, {Name: "b", Ready: true}}}
			w := &Watch{Clouds: spotCloud{s, tc.ending, tc.err}, Kube: s.Kube().Clients, Timing: wire.Timing{Nodes: 3 * time.Millisecond}}
			in := WatchNodesInput{Cluster: fixture.Ref, Group: "worker", Kube: wire.KubeTarget{Ref: fixture.Ref}, Nodes: []string{"a", "b"}, Known: tc.known}
			if !tc.onDemand {
				in.Spot, in.Cloud = []string{"i-1", "i-2"}, fixture.Cloud
			}
			var got NodesSeen
			err := s.Run(t, func(ctx context.Context) (err error) {
				got, err = w.WatchNodes(ctx, in)
				return err
			})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
