package watch

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Only what members of etcd agree on is a problem.
func TestWatchNodesReadsEtcd(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *fixture.Cluster)
		known  []live.EtcdProblem
		want   []live.EtcdProblem
	}{
		"healthy": {func(*fixture.Cluster) {}, nil, nil},
		"a member has left": {func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Etcd.Members = n.Etcd.Members[:min(2, len(n.Etcd.Members))]
			}
		}, nil, []live.EtcdProblem{{Node: "demo-cp-3"}}},
		"an alarm": {func(s *fixture.Cluster) {
			s.Alarms(live.EtcdAlarm{Type: cluster.AlarmCorrupt, Member: 1})
		}, nil, []live.EtcdProblem{{
			Alarm:  "CORRUPT on member 1 (demo-cp-1)",
			Advice: "the data on demo-cp-1 differs from that of the other members, so replace it with: ichor replace demo demo-cp-1",
		}}},
		"a learner":                       {func(s *fixture.Cluster) { s.Learner(2) }, nil, []live.EtcdProblem{{Node: "demo-cp-3", Learner: true}}},
		"it has ended, between two turns": {func(*fixture.Cluster) {}, []live.EtcdProblem{{Node: "demo-cp-3"}}, nil},
		"no leader proves nothing": {func(s *fixture.Cluster) {
			s.Lead(0)
		}, []live.EtcdProblem{{Node: "demo-cp-3"}}, []live.EtcdProblem{{Node: "demo-cp-3"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			for _, p := range fixture.Planes {
				s.Rec.ControlPlanes = append(s.Rec.ControlPlanes, p.Node)
			}
			tc.change(s)
			w := &Watch{Kube: s.Activities().Clients, Timing: fixture.Quick}
			got, err := fixture.Act(t, func(ctx context.Context, in WatchNodesInput) ([]live.EtcdProblem, error) {
				in.read = 1 + int32(len(tc.known))
				return w.seeEtcd(ctx, in), nil
			},
				WatchNodesInput{Cluster: s.Rec.Ref, Etcd: true, Known: NodesSeen{Etcd: tc.known}})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
