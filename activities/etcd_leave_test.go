package activities

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// onlyTwo leaves demo-cp-1 and demo-cp-2, which leads, as members of etcd.
func (s *clusterFixture) onlyTwo() {
	for _, t := range planes[:2] {
		n := s.nodes[t.Node.Address]
		n.etcd.Members = slices.Clone(n.etcd.Members[:2])
	}
	s.nodes[planes[2].Node.Address].etcd = cluster.EtcdHealth{}
}

// Of two members one may leave for good while both are healthy. For a while it may not, since etcd needs both.
func TestOneOfTwoMembersLeaves(t *testing.T) {
	two := planes[:2]
	gate := EtcdGateInput{Ref: testRef, Nodes: two, Leaving: "demo-cp-2"}
	remove := RemoveEtcdMemberInput{Ref: testRef, Nodes: two, Name: "demo-cp-2", Alive: true}

	s := newFixture()
	s.onlyTwo()
	u := s.upgrades()
	_, err := act(t, u.WaitEtcdGate, gate)
	wantType(t, err, fault.Unsafe, "needs both")
	other := remove
	other.Alive = false
	wantType(t, do(t, u.RemoveEtcdMember, other), fault.Unsafe)
	if s.count("leave") != 0 {
		t.Fatalf("it left: %v", s.calls)
	}

	gate.ForGood = true
	_, err = act(t, u.WaitEtcdGate, gate)
	wantType(t, err, "")
	wantType(t, do(t, u.ForfeitLeadership, gate), "")
	for range 2 {
		wantType(t, do(t, u.RemoveEtcdMember, remove), "")
	}
	if s.count("forfeit") != 1 || s.count("leave") != 1 || len(s.nodes["192.0.2.1"].etcd.Members) != 1 {
		t.Errorf("members %v after %v", s.nodes["192.0.2.1"].etcd.Members, s.calls)
	}

	s = newFixture()
	s.onlyTwo()
	s.silent(planes[0])
	if err := do(t, s.upgrades().RemoveEtcdMember, remove); err == nil || s.count("leave") != 0 {
		t.Errorf("the only healthy member left: %v, %v", err, s.calls)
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
			s, nodes := newFixture(), append(slices.Clone(planes), plane(4))
			nodes[3].Node.Private, nodes[0].Node.Private = "10.0.0.4", tc.shared
			for _, p := range planes {
				n := s.nodes[p.Node.Address]
				n.etcd.Members = append(slices.Clone(n.etcd.Members), cluster.EtcdMember{ID: 44, Address: tc.address, Learner: true})
			}
			wantType(t, do(t, s.upgrades().RemoveEtcdMember, RemoveEtcdMemberInput{Ref: testRef, Nodes: nodes, Name: "demo-cp-4"}), tc.want)
			if got := s.nodes[planes[0].Node.Address].etcd.Members; len(got) != tc.left {
				t.Errorf("the members are %v", got)
			}
		})
	}
}
