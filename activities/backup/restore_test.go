package backup

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// newRestore restores etcd on the first of three new control planes.
func newRestore() (*fixture.Cluster, RestoreEtcdInput) {
	s, all := fixture.WithFreshPlanes()
	s.Stored["etcd/before"] = fixture.Canary + " snapshot"
	return s, RestoreEtcdInput{
		NodeWorkInput: fixture.WorkOn(all[0]), Replaces: "c1", Peers: all[1:],
		Snapshot: wire.SnapshotResult{Key: "etcd/before", SHA256: cluster.Digest([]byte(s.Stored["etcd/before"]))},
	}
}

func TestRestoreEtcd(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster, *RestoreEtcdInput)
		want  fault.Kind
		words []string
		sent  int
	}{
		{name: "at once", sent: 1},
		{name: "the node reads it for a while", sent: 1, set: func(s *fixture.Cluster, _ *RestoreEtcdInput) { s.Slowly("192.0.2.50", 40, false) }},
		{name: "the answer is lost", sent: 1, set: func(s *fixture.Cluster, _ *RestoreEtcdInput) {
			s.Hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "recover") && after {
					return fault.New(fault.Ambiguous, "recover", "lost")
				}
				return nil
			}
		}},
		{name: "it was sent before", set: func(s *fixture.Cluster, _ *RestoreEtcdInput) {
			s.Rec.BootstrapMachine = "n1"
			s.Slowly("192.0.2.50", 10, true)
		}},
		{name: "it was sent long before", sent: 1, set: func(s *fixture.Cluster, _ *RestoreEtcdInput) {
			s.Rec.BootstrapMachine = "n1"
			s.Slowly("192.0.2.50", 40, true)
		}},
		{name: "a large one was sent long before", set: func(s *fixture.Cluster, in *RestoreEtcdInput) {
			s.Rec.BootstrapMachine, in.Snapshot.Bytes = "n1", 2<<30
			s.Slowly("192.0.2.50", 40, true)
		}},
		{name: "a worker was lost before it sent it", sent: 1, set: func(s *fixture.Cluster, _ *RestoreEtcdInput) { s.Rec.BootstrapMachine = "n1" }},
		{name: "the node has given up half-way", sent: 1, set: func(s *fixture.Cluster, _ *RestoreEtcdInput) {
			s.Nodes["192.0.2.50"].Etcd.Service = etcdact.EtcdFailed
			s.Hook = func(method, _ string, after bool) error {
				if strings.HasPrefix(method, "recover") && !after {
					return fault.New(fault.Unsafe, "recover", "the node has etcd data already")
				}
				return nil
			}
		}, want: fault.Unsafe, words: []string{"talosctl -n 192.0.2.50 reset"}},
		{
			name: "another node was recorded", set: func(s *fixture.Cluster, _ *RestoreEtcdInput) { s.Rec.BootstrapMachine = "n2" }, want: fault.Unsafe,
			words: []string{"the record names machine n2"},
		},
		{
			name: "a peer lives", set: func(_ *fixture.Cluster, in *RestoreEtcdInput) { in.Peers = fixture.Planes }, want: fault.Unsafe,
			words: []string{"demo-cp-1 has an etcd leader", "does not overwrite a working cluster"},
		},
		{name: "a peer runs etcd without a leader", set: func(s *fixture.Cluster, _ *RestoreEtcdInput) {
			s.Nodes["192.0.2.51"].Etcd = live.EtcdHealth{Running: true, MemberID: 5}
		}, want: fault.Unsafe, words: []string{"demo-cp-n2, it is not true that"}},
		{
			name: "a network split hides a peer", set: func(s *fixture.Cluster, in *RestoreEtcdInput) { s.Silent(in.Peers[1]) }, want: fault.Unavailable,
			words: []string{"demo-cp-n3 (192.0.2.52:50000) is unreachable"},
		},
		{name: "a peer is off", sent: 1, set: func(s *fixture.Cluster, in *RestoreEtcdInput) { s.Stopped(in.Peers[1]) }},
		{name: "wrong credential", set: func(s *fixture.Cluster, in *RestoreEtcdInput) {
			s.Nodes[in.Peers[0].Node.Address].Err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
		{name: "another snapshot", set: func(_ *fixture.Cluster, in *RestoreEtcdInput) {
			in.Snapshot.SHA256 = cluster.Digest([]byte("other"))
		}, want: fault.Invalid},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, in := newRestore()
			if tc.set != nil {
				tc.set(s, &in)
			}
			fixture.WantType(t, fixture.Do(t, activitiesOf(s).RestoreEtcd, in), tc.want, tc.words...)
			if tc.want == "" {
				fixture.WantType(t, fixture.Do(t, activitiesOf(s).RestoreEtcd, in), "")
			}
			if got := s.Count("recover"); got != tc.sent {
				t.Errorf("sent %d times, want %d: %v", got, tc.sent, s.Calls)
			}
			if runs := s.Nodes["192.0.2.50"].Etcd.Running; runs != (tc.want == "") || runs && s.Rec.BootstrapMachine != "n1" {
				t.Errorf("etcd runs: %v; the record names %s", runs, s.Rec.BootstrapMachine)
			}
		})
	}
}

// Of two restores at the same time that do not reach each other, the record permits one.
func TestRestoreEtcdTwiceAtOnce(t *testing.T) {
	s, in := newRestore()
	in.Peers = nil
	other := in
	other.Target = fixture.FreshPlane("n2", "192.0.2.51")
	errs := make([]error, 2)
	var both sync.WaitGroup
	for i, in := range []RestoreEtcdInput{in, other} {
		both.Go(func() { errs[i] = fixture.Do(t, activitiesOf(s).RestoreEtcd, in) })
	}
	both.Wait()
	if (errs[0] == nil) == (errs[1] == nil) || s.Count("recover") != 1 {
		t.Errorf("one must win: %v and %v; %v", errs[0], errs[1], s.Calls)
	}
}

// Etcd is restored on one machine, which the record names, whenever a worker is killed.
func TestRestoreEtcdAtEveryMoment(t *testing.T) {
	_, in := newRestore()
	fixture.EveryMoment(t, func() *fixture.Cluster {
		s, _ := newRestore()
		return s
	}, func(ctx context.Context, s *fixture.Cluster) error {
		return activitiesOf(s).RestoreEtcd(ctx, in)
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		for _, p := range append([]wire.UpgradeTarget{in.Target}, in.Peers...) {
			if runs := s.Nodes[p.Node.Address].Etcd.Running; runs != (p.Node.MachineID == "n1") || s.Rec.BootstrapMachine != "n1" {
				t.Errorf("etcd runs on %s: %v; the record names %s", p.Node.Name, runs, s.Rec.BootstrapMachine)
			}
		}
	})
}
