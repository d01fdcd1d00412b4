package etcdact_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Of two members one may leave for good while both are healthy. For a while it may not, since etcd needs both.
func TestOneOfTwoMembersLeaves(t *testing.T) {
	two := fixture.Planes[:2]
	gate := etcdact.EtcdGateInput{Ref: fixture.Ref, Nodes: two, Leaving: "demo-cp-2"}
	remove := etcdact.RemoveEtcdMemberInput{Ref: fixture.Ref, Nodes: two, Name: "demo-cp-2", Alive: true}

	s := fixture.New()
	s.OnlyTwo()
	u := s.Activities()
	_, err := fixture.Act(t, u.WaitEtcdGate, gate)
	fixture.WantType(t, err, fault.Unsafe, "needs both")
	other := remove
	other.Alive = false
	fixture.WantType(t, fixture.Do(t, u.RemoveEtcdMember, other), fault.Unsafe)
	if s.Count("leave") != 0 {
		t.Fatalf("it left: %v", s.Calls)
	}

	gate.Permanently = true
	_, err = fixture.Act(t, u.WaitEtcdGate, gate)
	fixture.WantType(t, err, "")
	fixture.WantType(t, fixture.Do(t, u.ForfeitLeadership, gate), "")
	for range 2 {
		fixture.WantType(t, fixture.Do(t, u.RemoveEtcdMember, remove), "")
	}
	if s.Count("forfeit") != 1 || s.Count("leave") != 1 || len(s.Nodes["192.0.2.1"].Etcd.Members) != 1 {
		t.Errorf("members %v after %v", s.Nodes["192.0.2.1"].Etcd.Members, s.Calls)
	}

	s = fixture.New()
	s.OnlyTwo()
	s.Silent(fixture.Planes[0])
	if err := fixture.Do(t, s.Activities().RemoveEtcdMember, remove); err == nil || s.Count("leave") != 0 {
		t.Errorf("the only healthy member left: %v, %v", err, s.Calls)
	}
}

// A control plane was added to etcd and failed before its member started, which therefore has no name.
func TestRemoveMemberThatNeverStarted(t *testing.T) {
	for name, tc := range map[string]struct {
		address, shared string
		want            fault.Kind
		left            int
	}{
		"with the node's address":   {address: "10.0.0.4", left: 3},
		"with another address":      {address: "10.0.0.5", want: fault.Unsafe, left: 4},
		"with that of a second one": {address: "10.0.0.4", shared: "10.0.0.4", want: fault.Unsafe, left: 4},
	} {
		t.Run(name, func(t *testing.T) {
			s, nodes := fixture.New(), append(slices.Clone(fixture.Planes), fixture.Plane(4))
			nodes[3].Node.Private, nodes[0].Node.Private = "10.0.0.4", tc.shared
			for _, p := range fixture.Planes {
				n := s.Nodes[p.Node.Address]
				n.Etcd.Members = append(slices.Clone(n.Etcd.Members), live.EtcdMember{ID: 44, Address: tc.address, Learner: true})
			}
			fixture.WantType(t,
				fixture.Do(t, s.Activities().RemoveEtcdMember, etcdact.RemoveEtcdMemberInput{Ref: fixture.Ref, Nodes: nodes, Name: "demo-cp-4"}), tc.want)
			if got := s.Nodes[fixture.Planes[0].Node.Address].Etcd.Members; len(got) != tc.left {
				t.Errorf("the members are %v", got)
			}
		})
	}
}

func TestRemoveEtcdMemberAtEveryMoment(t *testing.T) {
	for _, alive := range []bool{true, false} {
		fixture.EveryMoment(t, func() *fixture.Cluster {
			s := fixture.New()
			if !alive {
				s.Stopped(fixture.Planes[0])
			}
			return s
		}, func(ctx context.Context, s *fixture.Cluster) error {
			return s.Activities().RemoveEtcdMember(ctx, etcdact.RemoveEtcdMemberInput{Ref: fixture.Ref, Nodes: fixture.Planes, Name: "demo-cp-1"})
		}, func(t *testing.T, s *fixture.Cluster) {
			t.Helper()
			for _, p := range fixture.Planes[1:] {
				if got := s.Nodes[p.Node.Address].Etcd.Members; len(got) != 2 || got[0].Name != "demo-cp-2" || got[1].Name != "demo-cp-3" {
					t.Errorf("%s knows the members %v", p.Node.Name, got)
				}
			}
		})
	}
}

func TestRemoveEtcdMember(t *testing.T) {
	in := etcdact.RemoveEtcdMemberInput{Ref: fixture.Ref, Nodes: fixture.Planes, Name: "demo-cp-1"}
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		want  fault.Kind
		words []string
		not   string // must not be said
		// single means that it is the only control plane.
		single bool
		calls  map[string]int
	}{
		{name: "dead", set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]) }, calls: map[string]int{"remove 1 192.0.2.2": 1, "leave": 0}},
		{name: "stopped", set: func(s *fixture.Cluster) { s.Nodes["192.0.2.1"].Etcd = live.EtcdHealth{} }, calls: map[string]int{"remove 1 192.0.2.2": 1}},
		{name: "alive", calls: map[string]int{"leave 192.0.2.1": 1, "remove": 0}},
		{name: "gone already", set: func(s *fixture.Cluster) {
			s.Silent(fixture.Planes[0])
			for _, n := range s.Nodes {
				if n.Etcd.Running {
					n.Etcd.Members = n.Etcd.Members[1:]
				}
			}
		}, calls: map[string]int{"remove": 0}},
		{name: "answer lost", set: func(s *fixture.Cluster) {
			s.Silent(fixture.Planes[0])
			s.Hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "remove") && after {
					return fault.New(fault.Ambiguous, "remove", "lost")
				}
				return nil
			}
		}, calls: map[string]int{"remove": 1}},
		{name: "it crashes again and again, and has just connected", set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Etcd = live.EtcdHealth{}
			refusals := 2
			s.Hook = func(method, _ string, after bool) error {
				if !strings.HasPrefix(method, "remove") || after || refusals == 0 {
					return nil
				}
				refusals--
				return fault.New(fault.Unsafe, "remove", "etcdserver: unhealthy cluster")
			}
		}, calls: map[string]int{"remove 1": 3}},
		{
			name: "another does not vote yet", set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]); s.Learner(2) },
			want: fault.Unsafe, words: []string{"1 learner"}, not: "restore", calls: map[string]int{"remove": 0},
		},
		{name: "it has never voted", set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]); s.Learner(0) }, calls: map[string]int{"remove 1": 1}},
		{name: "no quorum", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes[0], fixture.Planes[1])
			s.Lead(0)
		}, want: fault.Unsafe, words: []string{"no quorum: 0 of 3", "demo-cp-2 is stopped", "ichor restore demo"}, calls: map[string]int{"remove": 0}},
		{name: "one follows a leader that does not answer", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes[0], fixture.Planes[1])
		}, want: fault.Unsafe, words: []string{"no quorum: 1 of 3", "wait for them"}, not: "restore", calls: map[string]int{"remove": 0}},
		{
			name: "a network split", set: func(s *fixture.Cluster) {
				s.Silent(fixture.Planes[0])
				s.Silent(fixture.Planes[1])
				s.Lead(0)
			}, want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) is unreachable, so Ichor cannot verify", "198.51.100.7"}, not: "restore",
			calls: map[string]int{"remove": 0},
		},
		{
			name: "all silent", set: func(s *fixture.Cluster) {
				for _, p := range fixture.Planes {
					s.Silent(p)
				}
			}, want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) and of demo-cp-3", "port 50000"}, not: "restore",
			calls: map[string]int{"remove": 0},
		},
		{
			name: "the only one is silent", single: true, set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[0]) },
			want: fault.Unsafe, words: []string{"demo-cp-1 (192.0.2.1:50000) is unreachable"}, not: "restore",
		},
		{
			name: "the only one is well", single: true, set: func(s *fixture.Cluster) {
				n := s.Nodes["192.0.2.1"]
				n.Etcd.Members, n.Etcd.Leader, n.Etcd.MemberID = n.Etcd.Members[:1], 1, 1
			},
			want: fault.Unsafe, words: []string{"the only control plane"}, not: "restore",
		},
		{name: "all gone", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes...)
			s.Machines = nil
		}, want: fault.Unsafe, words: []string{"demo-cp-3 is gone", "ichor restore demo"}},
		{name: "wrong credentials", set: func(s *fixture.Cluster) {
			for _, p := range fixture.Planes {
				s.Nodes[p.Node.Address].Err = fault.New(fault.Unauthorized, "dial", "another cluster")
			}
		}, want: fault.Unauthorized, calls: map[string]int{"remove": 0}},
		{name: "quorum comes back", set: func(s *fixture.Cluster) {
			s.Silent(fixture.Planes[0])
			checks := 0
			s.Hook = func(_, address string, _ bool) error {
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
			s := fixture.New()
			if tc.set != nil {
				tc.set(s)
			}
			u := s.Activities()
			in := in
			if tc.single {
				in.Nodes = fixture.Planes[:1]
			}
			err := fixture.Do(t, u.RemoveEtcdMember, in)
			fixture.WantType(t, err, tc.want, tc.words...)
			if tc.not != "" && strings.Contains(err.Error(), tc.not) {
				t.Errorf("it advises to %s: %v", tc.not, err)
			}
			for call, want := range tc.calls {
				if got := s.Count(call); got != want {
					t.Errorf("%q was called %d times, want %d: %v", call, got, want, s.Calls)
				}
			}
			if tc.want == "" {
				fixture.WantType(t, fixture.Do(t, u.RemoveEtcdMember, in), "")
			}
		})
	}
}
