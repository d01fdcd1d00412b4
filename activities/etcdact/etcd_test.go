package etcdact_test

import (
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestWaitEtcdGate(t *testing.T) {
	two, broken := fixture.Planes[:2], etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1", Broken: true}
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		in    etcdact.EtcdGateInput
		want  fault.Kind
		words []string
	}{
		{name: "all well", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}},
		{name: "one leaves", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"}},
		{name: "the leader leaves", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-2"}},
		{name: "a broken one leaves", in: etcdact.EtcdGateInput{
			Nodes: fixture.Planes, Leaving: "demo-cp-1",
		}, set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]) }},
		{
			name: "a stopped one leaves", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set: func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd = live.EtcdHealth{} },
		},
		{
			name: "its own errors do not count", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set: func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd.Errors = []string{"corrupt"} },
		},
		{
			name: "unhealthy peer", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set:  func(s *fixture.Cluster) { s.Silent(fixture.Planes[2]) },
			want: fault.NotYet, words: []string{"demo-cp-3: dial: refused"},
		},
		{
			name: "peer without etcd", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set:  func(s *fixture.Cluster) { s.Nodes["192.0.2.3"].Etcd = live.EtcdHealth{} },
			want: fault.NotYet, words: []string{"demo-cp-3: etcd does not run there"},
		},
		{
			name: "peer with errors", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set:  func(s *fixture.Cluster) { s.Nodes["192.0.2.3"].Etcd.Errors = []string{"corrupt"} },
			want: fault.NotYet, words: []string{"errors: demo-cp-3: corrupt"},
		},
		{
			name: "peer that is not ready yet", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"},
			set:  func(s *fixture.Cluster) { s.Nodes["192.0.2.3"].Facts.Ready = false },
			want: fault.NotYet, words: []string{"demo-cp-3: stage running, not ready"},
		},
		{name: "learner", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1"}, set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = append([]live.EtcdMember{}, n.Etcd.Members...)
					n.Etcd.Members[2].Learner = true
				}
			}
		}, want: fault.NotYet, words: []string{"learners that do not vote yet: demo-cp-3"}},
		{name: "alarm", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Etcd.Alarms = []live.EtcdAlarm{{Type: cluster.AlarmNoSpace, Member: 1}}
			}
		}, want: fault.NotYet, words: []string{"alarm: NOSPACE on member 1 (demo-cp-1)", "talosctl -n 192.0.2.3 etcd defrag"}},
		{
			name: "no leader", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) { s.Lead(0) }, want: fault.NotYet,
			words: []string{"no leader"},
		},
		{
			name: "two leaders", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd.Leader = 1 },
			want:  fault.NotYet,
			words: []string{"do not agree on a leader"},
		},
		{name: "another member", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				n.Etcd.Members = append([]live.EtcdMember{{ID: 7, Name: "ghost"}}, n.Etcd.Members...)
			}
		}, want: fault.NotYet, words: []string{"not control planes of this cluster: ghost"}},
		{name: "no member", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) {
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = n.Etcd.Members[:2]
				}
			}
		}, want: fault.NotYet, words: []string{"not etcd members: demo-cp-3"}},
		{
			name: "they disagree", in: etcdact.EtcdGateInput{Nodes: fixture.Planes},
			set:  func(s *fixture.Cluster) { s.Nodes["192.0.2.3"].Etcd.Members = s.Nodes["192.0.2.3"].Etcd.Members[:2] },
			want: fault.NotYet, words: []string{"demo-cp-3 sees voters demo-cp-1, demo-cp-2"},
		},
		{name: "one of two stopped ones is repaired", in: broken, set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Etcd, s.Nodes["192.0.2.3"].Etcd, s.Nodes["192.0.2.3"].Facts.Ready = live.EtcdHealth{}, live.EtcdHealth{}, false
		}},
		{name: "one that is cut off is repaired", in: broken, set: func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd.Leader = 0 }},
		{
			name: "one that quorum needs is not repaired", in: broken, set: func(s *fixture.Cluster) { s.Nodes["192.0.2.3"].Etcd = live.EtcdHealth{} },
			want: fault.NotYet, words: []string{"demo-cp-3: etcd does not run there"},
		},
		{
			name: "a silent one may be needed", in: broken, set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]); s.Silent(fixture.Planes[2]) },
			want: fault.NotYet, words: []string{"demo-cp-3: dial: refused"},
		},
		{name: "two members", in: etcdact.EtcdGateInput{
			Nodes: two, Leaving: "demo-cp-1",
		}, want: fault.Unsafe, words: []string{"two members and needs both"}},
		{
			name: "single without consent", in: etcdact.EtcdGateInput{Nodes: fixture.Planes[:1], Leaving: "demo-cp-1"}, want: fault.Unsafe,
			words: []string{"only control plane", "singleControlPlane"},
		},
		{name: "single with consent", in: etcdact.EtcdGateInput{
			Nodes: fixture.Planes[:1], Leaving: "demo-cp-1", Single: true,
		}, set: func(s *fixture.Cluster) {
			n := s.Nodes["192.0.2.1"]
			n.Etcd.Members, n.Etcd.Leader = n.Etcd.Members[:1], 1
		}},
		{
			name: "rolled back to an etcd that does not read the data", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1", RollsBack: true},
			set: func(s *fixture.Cluster) { s.Runs("v1.14.1", "3.7.0") }, want: fault.Unsafe,
			words: []string{"demo-cp-1 would lose its etcd", "ichor replace demo demo-cp-1", "--other-slot"},
		},
		{
			name: "rolled back while its etcd is silent", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1", RollsBack: true},
			set: func(s *fixture.Cluster) {
				s.Runs("v1.14.1", "3.7.0")
				s.Nodes["192.0.2.1"].Etcd = live.EtcdHealth{}
			}, want: fault.Unsafe, words: []string{"version 3.7"},
		},
		{
			name: "rolled back to a patch release", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1", RollsBack: true, Other: "v1.14.0"},
			set: func(s *fixture.Cluster) { s.Runs("v1.14.1", "3.7.0") },
		},
		{
			name: "rolled back while another runs the old etcd", in: etcdact.EtcdGateInput{Nodes: fixture.Planes, Leaving: "demo-cp-1", RollsBack: true},
			set: func(s *fixture.Cluster) { s.Runs("v1.14.1", "3.6.0") },
		},
		{name: "wrong credentials", in: etcdact.EtcdGateInput{Nodes: fixture.Planes}, set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.2"].Err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			if tc.set != nil {
				tc.set(s)
			}
			tc.in.Ref = fixture.Ref
			out, err := fixture.Act(t, s.Activities().WaitEtcdGate, tc.in)
			fixture.WantType(t, err, tc.want, tc.words...)
			if tc.want == "" && (len(out.Voters) != len(tc.in.Nodes) || out.Leader == "" && !tc.in.Broken) {
				t.Errorf("got %+v", out)
			}
		})
	}
}

func TestForfeitLeadership(t *testing.T) {
	for _, tc := range []struct {
		name     string
		leaving  wire.UpgradeTarget
		nodes    []wire.UpgradeTarget
		set      func(*fixture.Cluster)
		want     fault.Kind
		forfeits int
	}{
		{name: "leader", leaving: fixture.Planes[1], forfeits: 1},
		{name: "another leads", leaving: fixture.Planes[0]},
		{name: "runs no etcd", leaving: fixture.Planes[1], set: func(s *fixture.Cluster) { s.Nodes["192.0.2.2"].Etcd = live.EtcdHealth{} }},
		{name: "only member", leaving: fixture.Planes[0], nodes: fixture.Planes[:1], set: func(s *fixture.Cluster) {
			n := s.Nodes["192.0.2.1"]
			n.Etcd.Members, n.Etcd.Leader = n.Etcd.Members[:1], 1
		}},
		{name: "unhealthy peer", leaving: fixture.Planes[1], set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[2]) }, want: fault.NotYet},
		{name: "silent", leaving: fixture.Planes[1], set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[1]) }, want: fault.NotYet},
		{name: "answer lost", leaving: fixture.Planes[1], forfeits: 1, set: func(s *fixture.Cluster) {
			s.Hook = func(method, _ string, after bool) error {
				if method == "forfeit" && after {
					return fault.New(fault.Unavailable, "forfeit", "the connection broke")
				}
				return nil
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			if tc.set != nil {
				tc.set(s)
			}
			if tc.nodes == nil {
				tc.nodes = fixture.Planes
			}
			err := fixture.Do(t, s.Activities().ForfeitLeadership, etcdact.EtcdGateInput{Ref: fixture.Ref, Nodes: tc.nodes, Leaving: tc.leaving.Node.Name})
			fixture.WantType(t, err, tc.want)
			if got := s.Count("forfeit"); got != tc.forfeits {
				t.Errorf("asked %d times, want %d", got, tc.forfeits)
			}
		})
	}
}
