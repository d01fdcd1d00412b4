package activities

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

func freshPlane(id, address string) UpgradeTarget {
	return UpgradeTarget{Role: cluster.RoleControlPlane, Group: "cp", Node: cluster.NodeAddress{MachineID: id, Name: "demo-cp-" + id, Address: address}}
}

// withFreshPlanes returns a cluster with three new control planes that wait for an etcd.
func withFreshPlanes() (*clusterFixture, []UpgradeTarget) {
	s := newFixture()
	all := []UpgradeTarget{freshPlane("n1", "192.0.2.50"), freshPlane("n2", "192.0.2.51"), freshPlane("n3", "192.0.2.52")}
	for _, t := range all {
		s.nodes[t.Node.Address] = &fakeNode{name: t.Node.Name, address: t.Node.Address, etcd: cluster.EtcdHealth{Service: "Preparing"}}
		s.machines = append(s.machines, cloud.Machine{Ref: cloud.MachineRef{ID: t.Node.MachineID}, State: cloud.MachineRunning})
	}
	return s, all
}

// newRestore restores etcd on the first of three new control planes.
func newRestore() (*clusterFixture, RestoreEtcdInput) {
	s, all := withFreshPlanes()
	s.streams["etcd/before"] = canary + " snapshot"
	return s, RestoreEtcdInput{
		NodeWorkInput: workOn(all[0]), Replaces: "c1", Peers: all[1:],
		Snapshot: SnapshotResult{Key: "etcd/before", SHA256: cluster.Digest([]byte(s.streams["etcd/before"]))},
	}
}

// slowly makes a node read the snapshot for some checks after it has accepted it, as Talos does. A
// second snapshot is refused in that time. With before, the first one was sent by an earlier
// attempt.
func (s *clusterFixture) slowly(address string, checks int, before bool) {
	n := s.nodes[address]
	var later *cluster.EtcdHealth
	if before {
		later = &cluster.EtcdHealth{Running: true, MemberID: 9, Leader: 9}
	}
	s.hook = func(method, at string, after bool) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case at != address:
		case strings.HasPrefix(method, "recover") && !after && later != nil:
			return fault.New(fault.Unsafe, "recover", "the node has etcd data already")
		case strings.HasPrefix(method, "recover") && after:
			health := n.etcd
			later, n.etcd = &health, cluster.EtcdHealth{Service: "Preparing"}
		case method == "etcd" && !after && later != nil:
			if checks--; checks == 0 {
				n.etcd = *later
			}
		}
		return nil
	}
}

func TestRestoreEtcd(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture, *RestoreEtcdInput)
		want  fault.Kind
		words []string
		sent  int
	}{
		{name: "at once", sent: 1},
		{name: "the node reads it for a while", sent: 1, set: func(s *clusterFixture, _ *RestoreEtcdInput) { s.slowly("192.0.2.50", 40, false) }},
		{name: "the answer is lost", sent: 1, set: func(s *clusterFixture, _ *RestoreEtcdInput) {
			s.hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "recover") && after {
					return fault.New(fault.Ambiguous, "recover", "lost")
				}
				return nil
			}
		}},
		{name: "it was sent before", set: func(s *clusterFixture, _ *RestoreEtcdInput) {
			s.rec.BootstrapMachine = "n1"
			s.slowly("192.0.2.50", 10, true)
		}},
		{name: "it was sent long before", sent: 1, set: func(s *clusterFixture, _ *RestoreEtcdInput) {
			s.rec.BootstrapMachine = "n1"
			s.slowly("192.0.2.50", 40, true)
		}},
		{name: "a large one was sent long before", set: func(s *clusterFixture, in *RestoreEtcdInput) {
			s.rec.BootstrapMachine, in.Snapshot.Bytes = "n1", 2<<30
			s.slowly("192.0.2.50", 40, true)
		}},
		{name: "a worker was lost before it sent it", sent: 1, set: func(s *clusterFixture, _ *RestoreEtcdInput) { s.rec.BootstrapMachine = "n1" }},
		{name: "the node has given up half-way", sent: 1, set: func(s *clusterFixture, _ *RestoreEtcdInput) {
			s.nodes["192.0.2.50"].etcd.Service = etcdFailed
			s.hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "recover") && !after {
					return fault.New(fault.Unsafe, "recover", "the node has etcd data already")
				}
				return nil
			}
		}, want: fault.Unsafe, words: []string{"talosctl -n 192.0.2.50 reset"}},
		{
			name: "another node was recorded", set: func(s *clusterFixture, _ *RestoreEtcdInput) { s.rec.BootstrapMachine = "n2" }, want: fault.Unsafe,
			words: []string{"the record names machine n2"},
		},
		{
			name: "a peer lives", set: func(_ *clusterFixture, in *RestoreEtcdInput) { in.Peers = planes }, want: fault.Unsafe,
			words: []string{"demo-cp-1 has an etcd leader", "does not overwrite a working cluster"},
		},
		{name: "a peer runs etcd without a leader", set: func(s *clusterFixture, _ *RestoreEtcdInput) {
			s.nodes["192.0.2.51"].etcd = cluster.EtcdHealth{Running: true, MemberID: 5}
		}, want: fault.Unsafe, words: []string{"demo-cp-n2, it is not true that"}},
		{
			name: "a network split hides a peer", set: func(s *clusterFixture, in *RestoreEtcdInput) { s.silent(in.Peers[1]) }, want: fault.Unavailable,
			words: []string{"demo-cp-n3 (192.0.2.52:50000) is unreachable"},
		},
		{name: "a peer is off", sent: 1, set: func(s *clusterFixture, in *RestoreEtcdInput) { s.stopped(in.Peers[1]) }},
		{name: "wrong credential", set: func(s *clusterFixture, in *RestoreEtcdInput) {
			s.nodes[in.Peers[0].Node.Address].err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
		{name: "another snapshot", set: func(_ *clusterFixture, in *RestoreEtcdInput) { in.Snapshot.SHA256 = cluster.Digest([]byte("other")) }, want: fault.Invalid},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, in := newRestore()
			if tc.set != nil {
				tc.set(s, &in)
			}
			wantType(t, do(t, s.upgrades().RestoreEtcd, in), tc.want, tc.words...)
			if tc.want == "" {
				wantType(t, do(t, s.upgrades().RestoreEtcd, in), "")
			}
			if got := s.count("recover"); got != tc.sent {
				t.Errorf("sent %d times, want %d: %v", got, tc.sent, s.calls)
			}
			if runs := s.nodes["192.0.2.50"].etcd.Running; runs != (tc.want == "") || runs && s.rec.BootstrapMachine != "n1" {
				t.Errorf("etcd runs: %v; the record names %s", runs, s.rec.BootstrapMachine)
			}
		})
	}
}

// Of two restores at the same time that do not reach each other, the record permits one.
func TestRestoreEtcdTwiceAtOnce(t *testing.T) {
	s, in := newRestore()
	in.Peers = nil
	other := in
	other.Target = freshPlane("n2", "192.0.2.51")
	errs := make([]error, 2)
	var both sync.WaitGroup
	for i, in := range []RestoreEtcdInput{in, other} {
		both.Go(func() { errs[i] = do(t, s.upgrades().RestoreEtcd, in) })
	}
	both.Wait()
	if (errs[0] == nil) == (errs[1] == nil) || s.count("recover") != 1 {
		t.Errorf("one must win: %v and %v; %v", errs[0], errs[1], s.calls)
	}
}

// Etcd is restored on one machine, which the record names, whenever a worker is killed.
func TestRestoreEtcdAtEveryMoment(t *testing.T) {
	_, in := newRestore()
	everyMoment(t, func() *clusterFixture {
		s, _ := newRestore()
		return s
	}, func(ctx context.Context, s *clusterFixture) error {
		return s.upgrades().RestoreEtcd(ctx, in)
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		for _, p := range append([]UpgradeTarget{in.Target}, in.Peers...) {
			if runs := s.nodes[p.Node.Address].etcd.Running; runs != (p.Node.MachineID == "n1") || s.rec.BootstrapMachine != "n1" {
				t.Errorf("etcd runs on %s: %v; the record names %s", p.Node.Name, runs, s.rec.BootstrapMachine)
			}
		}
	})
}

func TestRemoveEtcdMemberAtEveryMoment(t *testing.T) {
	for _, alive := range []bool{true, false} {
		everyMoment(t, func() *clusterFixture {
			s := newFixture()
			if !alive {
				s.stopped(planes[0])
			}
			return s
		}, func(ctx context.Context, s *clusterFixture) error {
			return s.upgrades().RemoveEtcdMember(ctx, RemoveEtcdMemberInput{Ref: testRef, Nodes: planes, Name: "demo-cp-1"})
		}, func(t *testing.T, s *clusterFixture) {
			t.Helper()
			for _, p := range planes[1:] {
				if got := s.nodes[p.Node.Address].etcd.Members; len(got) != 2 || got[0].Name != "demo-cp-2" || got[1].Name != "demo-cp-3" {
					t.Errorf("%s knows the members %v", p.Node.Name, got)
				}
			}
		})
	}
}
