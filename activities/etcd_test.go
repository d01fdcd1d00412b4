package activities

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// silent makes a node not answer.
func (s *clusterFixture) silent(t UpgradeTarget) {
	s.nodes[t.Node.Address].err = fault.New(fault.Unavailable, "dial", "refused")
}

// runs sets the Talos version of all nodes and the version of the data of etcd.
func (s *clusterFixture) runs(talos, storage string) {
	for _, n := range s.nodes {
		n.facts.Version = talos
		if n.etcd.Running {
			n.etcd.Storage = storage
		}
	}
}

// stopped turns the machines of nodes off.
func (s *clusterFixture) stopped(nodes ...UpgradeTarget) {
	for _, t := range nodes {
		s.silent(t)
		for i := range s.machines {
			if s.machines[i].Ref.ID == t.Node.MachineID {
				s.machines[i].State = cloud.MachineStopped
			}
		}
	}
}

// learner makes a member of etcd a learner.
func (s *clusterFixture) learner(i int) {
	s.nodes[planes[i].Node.Address].etcd.Learner = true
	for _, n := range s.nodes {
		if n.etcd.Running {
			n.etcd.Members[i].Learner = true // all nodes share the list
		}
	}
}

func TestWaitEtcdGate(t *testing.T) {
	two, broken := planes[:2], EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1", Broken: true}
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture)
		in    EtcdGateInput
		want  fault.Kind
		words []string
	}{
		{name: "all well", in: EtcdGateInput{Nodes: planes}},
		{name: "one leaves", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"}},
		{name: "the leader leaves", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-2"}},
		{name: "a broken one leaves", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"}, set: func(s *clusterFixture) { s.silent(planes[0]) }},
		{
			name: "a stopped one leaves", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"},
			set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd = cluster.EtcdHealth{} },
		},
		{
			name: "its own errors do not count", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"},
			set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd.Errors = []string{"corrupt"} },
		},
		{
			name: "unhealthy peer", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"}, set: func(s *clusterFixture) { s.silent(planes[2]) },
			want: fault.NotYet, words: []string{"demo-cp-3: dial: refused"},
		},
		{
			name: "peer without etcd", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"},
			set:  func(s *clusterFixture) { s.nodes["192.0.2.3"].etcd = cluster.EtcdHealth{} },
			want: fault.NotYet, words: []string{"demo-cp-3: etcd does not run there"},
		},
		{
			name: "peer with errors", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"},
			set:  func(s *clusterFixture) { s.nodes["192.0.2.3"].etcd.Errors = []string{"corrupt"} },
			want: fault.NotYet, words: []string{"errors: demo-cp-3: corrupt"},
		},
		{
			name: "peer that is not ready yet", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"},
			set:  func(s *clusterFixture) { s.nodes["192.0.2.3"].facts.Ready = false },
			want: fault.NotYet, words: []string{"demo-cp-3: stage running, not ready"},
		},
		{name: "learner", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1"}, set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				if n.etcd.Running {
					n.etcd.Members = append([]cluster.EtcdMember{}, n.etcd.Members...)
					n.etcd.Members[2].Learner = true
				}
			}
		}, want: fault.NotYet, words: []string{"learners that do not vote yet: demo-cp-3"}},
		{name: "alarm", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.etcd.Alarms = []string{"NOSPACE on member 1 (demo-cp-1)"}
			}
		}, want: fault.NotYet, words: []string{"alarms: NOSPACE on member 1 (demo-cp-1)"}},
		{name: "no leader", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) { s.lead(0) }, want: fault.NotYet, words: []string{"no leader"}},
		{
			name: "two leaders", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd.Leader = 1 }, want: fault.NotYet,
			words: []string{"do not agree on a leader"},
		},
		{name: "another member", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				n.etcd.Members = append([]cluster.EtcdMember{{ID: 7, Name: "ghost"}}, n.etcd.Members...)
			}
		}, want: fault.NotYet, words: []string{"not control planes of this cluster: ghost"}},
		{name: "no member", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) {
			for _, n := range s.nodes {
				if n.etcd.Running {
					n.etcd.Members = n.etcd.Members[:2]
				}
			}
		}, want: fault.NotYet, words: []string{"not etcd members: demo-cp-3"}},
		{
			name: "they disagree", in: EtcdGateInput{Nodes: planes},
			set:  func(s *clusterFixture) { s.nodes["192.0.2.3"].etcd.Members = s.nodes["192.0.2.3"].etcd.Members[:2] },
			want: fault.NotYet, words: []string{"demo-cp-3 sees voters demo-cp-1, demo-cp-2"},
		},
		{name: "one of two stopped ones is repaired", in: broken, set: func(s *clusterFixture) {
			s.nodes["192.0.2.1"].etcd, s.nodes["192.0.2.3"].etcd, s.nodes["192.0.2.3"].facts.Ready = cluster.EtcdHealth{}, cluster.EtcdHealth{}, false
		}},
		{name: "one that is cut off is repaired", in: broken, set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd.Leader = 0 }},
		{
			name: "one that quorum needs is not repaired", in: broken, set: func(s *clusterFixture) { s.nodes["192.0.2.3"].etcd = cluster.EtcdHealth{} },
			want: fault.NotYet, words: []string{"demo-cp-3: etcd does not run there"},
		},
		{
			name: "a silent one may be needed", in: broken, set: func(s *clusterFixture) { s.silent(planes[0]); s.silent(planes[2]) },
			want: fault.NotYet, words: []string{"demo-cp-3: dial: refused"},
		},
		{name: "two members", in: EtcdGateInput{Nodes: two, Leaving: "demo-cp-1"}, want: fault.Unsafe, words: []string{"two members and needs both"}},
		{
			name: "single without consent", in: EtcdGateInput{Nodes: planes[:1], Leaving: "demo-cp-1"}, want: fault.Unsafe,
			words: []string{"only control plane", "singleControlPlane"},
		},
		{name: "single with consent", in: EtcdGateInput{Nodes: planes[:1], Leaving: "demo-cp-1", Single: true}, set: func(s *clusterFixture) {
			n := s.nodes["192.0.2.1"]
			n.etcd.Members, n.etcd.Leader = n.etcd.Members[:1], 1
		}},
		{
			name: "rolled back to an etcd that does not read the data", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1", Back: true},
			set: func(s *clusterFixture) { s.runs("v1.14.1", "3.7.0") }, want: fault.Unsafe,
			words: []string{"demo-cp-1 would lose its etcd", "ichor replace demo demo-cp-1", "--other-slot"},
		},
		{
			name: "rolled back while its etcd is silent", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1", Back: true},
			set: func(s *clusterFixture) {
				s.runs("v1.14.1", "3.7.0")
				s.nodes["192.0.2.1"].etcd = cluster.EtcdHealth{}
			}, want: fault.Unsafe, words: []string{"version 3.7"},
		},
		{
			name: "rolled back to a patch release", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1", Back: true, Other: "v1.14.0"},
			set: func(s *clusterFixture) { s.runs("v1.14.1", "3.7.0") },
		},
		{
			name: "rolled back while another runs the old etcd", in: EtcdGateInput{Nodes: planes, Leaving: "demo-cp-1", Back: true},
			set: func(s *clusterFixture) { s.runs("v1.14.1", "3.6.0") },
		},
		{name: "wrong credentials", in: EtcdGateInput{Nodes: planes}, set: func(s *clusterFixture) {
			s.nodes["192.0.2.2"].err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			if tc.set != nil {
				tc.set(s)
			}
			tc.in.Ref = testRef
			out, err := act(t, s.upgrades().WaitEtcdGate, tc.in)
			wantType(t, err, tc.want, tc.words...)
			if tc.want == "" && (len(out.Voters) != len(tc.in.Nodes) || out.Leader == "" && !tc.in.Broken) {
				t.Errorf("got %+v", out)
			}
		})
	}
}

func TestForfeitLeadership(t *testing.T) {
	for _, tc := range []struct {
		name     string
		leaving  UpgradeTarget
		nodes    []UpgradeTarget
		set      func(*clusterFixture)
		want     fault.Kind
		forfeits int
	}{
		{name: "leader", leaving: planes[1], forfeits: 1},
		{name: "another leads", leaving: planes[0]},
		{name: "runs no etcd", leaving: planes[1], set: func(s *clusterFixture) { s.nodes["192.0.2.2"].etcd = cluster.EtcdHealth{} }},
		{name: "only member", leaving: planes[0], nodes: planes[:1], set: func(s *clusterFixture) {
			n := s.nodes["192.0.2.1"]
			n.etcd.Members, n.etcd.Leader = n.etcd.Members[:1], 1
		}},
		{name: "unhealthy peer", leaving: planes[1], set: func(s *clusterFixture) { s.silent(planes[2]) }, want: fault.NotYet},
		{name: "silent", leaving: planes[1], set: func(s *clusterFixture) { s.silent(planes[1]) }, want: fault.NotYet},
		{name: "answer lost", leaving: planes[1], forfeits: 1, set: func(s *clusterFixture) {
			s.hook = func(method, _ string, after bool) error {
				if method == "forfeit" && after {
					return fault.New(fault.Unavailable, "forfeit", "the connection broke")
				}
				return nil
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			if tc.set != nil {
				tc.set(s)
			}
			if tc.nodes == nil {
				tc.nodes = planes
			}
			err := do(t, s.upgrades().ForfeitLeadership, EtcdGateInput{Ref: testRef, Nodes: tc.nodes, Leaving: tc.leaving.Node.Name})
			wantType(t, err, tc.want)
			if got := s.count("forfeit"); got != tc.forfeits {
				t.Errorf("asked %d times, want %d", got, tc.forfeits)
			}
		})
	}
}

func TestSnapshotEtcdIsTakenOnce(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	in := SnapshotInput{NodeWorkInput: workOn(planes[0]), Name: "before"}
	s.hook = func(method, _ string, after bool) error {
		if method == "snapshot" && after && s.count("snapshot") == 1 {
			return fault.New(fault.Unavailable, "snapshot", "the stream broke")
		}
		return nil
	}
	_, err := act(t, u.SnapshotEtcd, in)
	wantType(t, err, fault.Unavailable)
	if len(s.streams) != 0 {
		t.Fatal("half a snapshot is kept")
	}
	first, err := act(t, u.SnapshotEtcd, in)
	wantType(t, err, "")
	in.Target = planes[1]
	again, err := act(t, u.SnapshotEtcd, in)
	wantType(t, err, "")
	if diff := cmp.Diff(first, again); diff != "" || s.count("snapshot") != 2 || first.Bytes == 0 {
		t.Errorf("taken %d times: %s", s.count("snapshot"), diff)
	}
}

func TestRemoveEtcdMember(t *testing.T) {
	in := RemoveEtcdMemberInput{Ref: testRef, Nodes: planes, Name: "demo-cp-1"}
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture)
		want  fault.Kind
		words []string
		not   string // must not be said
		// single means that it is the only control plane.
		single bool
		calls  map[string]int
	}{
		{name: "dead", set: func(s *clusterFixture) { s.silent(planes[0]) }, calls: map[string]int{"remove 1 192.0.2.2": 1, "leave": 0}},
		{name: "stopped", set: func(s *clusterFixture) { s.nodes["192.0.2.1"].etcd = cluster.EtcdHealth{} }, calls: map[string]int{"remove 1 192.0.2.2": 1}},
		{name: "alive", calls: map[string]int{"leave 192.0.2.1": 1, "remove": 0}},
		{name: "gone already", set: func(s *clusterFixture) {
			s.silent(planes[0])
			for _, n := range s.nodes {
				if n.etcd.Running {
					n.etcd.Members = n.etcd.Members[1:]
				}
			}
		}, calls: map[string]int{"remove": 0}},
		{name: "answer lost", set: func(s *clusterFixture) {
			s.silent(planes[0])
			s.hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "remove") && after {
					return fault.New(fault.Ambiguous, "remove", "lost")
				}
				return nil
			}
		}, calls: map[string]int{"remove": 1}},
		{
			name: "another does not vote yet", set: func(s *clusterFixture) { s.silent(planes[0]); s.learner(2) },
			want: fault.Unsafe, words: []string{"1 learner"}, not: "restore", calls: map[string]int{"remove": 0},
		},
		{name: "it has never voted", set: func(s *clusterFixture) { s.silent(planes[0]); s.learner(0) }, calls: map[string]int{"remove 1": 1}},
		{name: "no quorum", set: func(s *clusterFixture) {
			s.stopped(planes[0], planes[1])
			s.lead(0)
		}, want: fault.Unsafe, words: []string{"no quorum: 0 of 3", "demo-cp-2 is stopped", "ichor restore demo"}, calls: map[string]int{"remove": 0}},
		{name: "one follows a leader that does not answer", set: func(s *clusterFixture) {
			s.stopped(planes[0], planes[1])
		}, want: fault.Unsafe, words: []string{"no quorum: 1 of 3", "wait for them"}, not: "restore", calls: map[string]int{"remove": 0}},
		{
			name: "a network split", set: func(s *clusterFixture) {
				s.silent(planes[0])
				s.silent(planes[1])
				s.lead(0)
			}, want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) is unreachable, so Ichor cannot verify", "198.51.100.7"}, not: "restore",
			calls: map[string]int{"remove": 0},
		},
		{
			name: "all silent", set: func(s *clusterFixture) {
				for _, p := range planes {
					s.silent(p)
				}
			}, want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) and of demo-cp-3", "port 50000"}, not: "restore",
			calls: map[string]int{"remove": 0},
		},
		{
			name: "the only one is silent", single: true, set: func(s *clusterFixture) { s.silent(planes[0]) },
			want: fault.Unsafe, words: []string{"demo-cp-1 (192.0.2.1:50000) is unreachable"}, not: "restore",
		},
		{
			name: "the only one is well", single: true, set: func(s *clusterFixture) {
				n := s.nodes["192.0.2.1"]
				n.etcd.Members, n.etcd.Leader, n.etcd.MemberID = n.etcd.Members[:1], 1, 1
			},
			want: fault.Unsafe, words: []string{"the only control plane"}, not: "restore",
		},
		{name: "all gone", set: func(s *clusterFixture) {
			s.stopped(planes...)
			s.machines = nil
		}, want: fault.Unsafe, words: []string{"demo-cp-3 is gone", "ichor restore demo"}},
		{name: "wrong credentials", set: func(s *clusterFixture) {
			for _, p := range planes {
				s.nodes[p.Node.Address].err = fault.New(fault.Unauthorized, "dial", "another cluster")
			}
		}, want: fault.Unauthorized, calls: map[string]int{"remove": 0}},
		{name: "quorum comes back", set: func(s *clusterFixture) {
			s.silent(planes[0])
			checks := 0
			s.hook = func(_, address string, _ bool) error {
				if address == "192.0.2.2" {
					if checks++; checks < 3 {
						return fault.New(fault.Unavailable, "dial", "restarts")
					}
				}
				return nil
			}
		}, calls: map[string]int{"remove 1": 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			if tc.set != nil {
				tc.set(s)
			}
			u := s.upgrades()
			in := in
			if tc.single {
				in.Nodes = planes[:1]
			}
			err := do(t, u.RemoveEtcdMember, in)
			wantType(t, err, tc.want, tc.words...)
			if tc.not != "" && strings.Contains(err.Error(), tc.not) {
				t.Errorf("it advises to %s: %v", tc.not, err)
			}
			for call, want := range tc.calls {
				if got := s.count(call); got != want {
					t.Errorf("%q was called %d times, want %d: %v", call, got, want, s.calls)
				}
			}
			if tc.want == "" {
				wantType(t, do(t, u.RemoveEtcdMember, in), "")
			}
		})
	}
}
