package activities

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// beginners are control planes of a cluster without an etcd.
type beginners struct {
	Machines // panics where a test expects no call
	fixture  *clusterFixture
	begun    []string
}

func (b *beginners) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (cluster.EtcdHealth, error) {
	return b.fixture.EtcdHealth(ctx, bundle, address)
}

func (b *beginners) Bootstrap(_ context.Context, _ secrets.Value, address string) error {
	b.begun = append(b.begun, address)
	return nil
}

func TestBootstrapEtcd(t *testing.T) {
	running := cluster.EtcdHealth{Running: true, MemberID: 9, Leader: 9}
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture, *BootstrapEtcdInput)
		want  fault.Kind
		words []string
		begun int
	}{
		{name: "the recorded one", begun: 1},
		{
			name: "another than the recorded one", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.rec.BootstrapMachine = "n2" }, want: fault.Unsafe,
			words: []string{"not the recorded"},
		},
		{
			name: "a peer runs etcd", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.nodes["192.0.2.52"].etcd = running }, want: fault.Unsafe,
			words: []string{"demo-cp-n3, it is not true that"},
		},
		{
			name: "a peer's etcd has no leader", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.nodes["192.0.2.52"].etcd.Running = true },
			want: fault.Unavailable, words: []string{"its member has no leader"},
		},
		{
			name: "a network split hides a peer", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.silent(freshPlane("n3", "192.0.2.52")) },
			want: fault.Unavailable, words: []string{"demo-cp-n3 (192.0.2.52:50000) is unreachable, so Ichor cannot verify"},
		},
		{name: "wrong credential", set: func(s *clusterFixture, _ *BootstrapEtcdInput) {
			s.nodes["192.0.2.52"].err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
		{name: "alone", begun: 1, set: func(_ *clusterFixture, in *BootstrapEtcdInput) { in.Peers = nil }},
		{name: "it runs already", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.nodes["192.0.2.50"].etcd = running }},
		{
			name: "it runs already, without a leader", set: func(s *clusterFixture, _ *BootstrapEtcdInput) { s.nodes["192.0.2.50"].etcd.Running = true },
			want: fault.Unavailable, words: []string{"its member has no leader"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, fresh := withFreshPlanes()
			s.rec.BootstrapMachine = "n1"
			in := BootstrapEtcdInput{Ref: testRef, Node: fresh[0].Node, Peers: []cluster.NodeAddress{fresh[1].Node, fresh[2].Node}}
			if tc.set != nil {
				tc.set(s, &in)
			}
			b := &beginners{fixture: s}
			etcd := &Etcd{Store: fixtureStore{clusterFixture: s}, Machines: b, Timing: Timing{Poll: time.Millisecond}}
			wantType(t, do(t, etcd.BootstrapEtcd, in), tc.want, tc.words...)
			if len(b.begun) != tc.begun {
				t.Errorf("begun on %v", b.begun)
			}
		})
	}
}

// latecomers are control planes whose etcd joins only after a reboot.
type latecomers struct {
	Machines // panics where a test expects no call
	fixture  *clusterFixture
	rebooted []string
}

func (l *latecomers) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (cluster.EtcdHealth, error) {
	if address == planes[2].Node.Address && len(l.rebooted) == 0 {
		return cluster.EtcdHealth{Service: etcdFailed}, nil
	}
	h, err := l.fixture.EtcdHealth(ctx, bundle, address)
	h.Service = "Running"
	return h, err
}

func (l *latecomers) Reboot(_ context.Context, _ secrets.Value, address string, _ cluster.RebootMode) error {
	l.rebooted = append(l.rebooted, address)
	return fault.New(fault.Ambiguous, "reboot", "the answer was lost")
}

// A control plane that booted long before the bootstrap has stopped trying to join etcd.
func TestWaitEtcdOfLatecomers(t *testing.T) {
	l := &latecomers{fixture: newFixture()}
	etcd := &Etcd{Store: fixtureStore{clusterFixture: l.fixture}, Machines: l, Timing: quick}
	out, err := act(t, etcd.WaitEtcd, WaitEtcdInput{Ref: testRef, Nodes: []cluster.NodeAddress{planes[0].Node, planes[1].Node, planes[2].Node}})
	wantType(t, err, "")
	if !out.Running || out.Service != "Running" || out.Leader != "demo-cp-2" || !slices.Equal(out.Voters, names(planes)) {
		t.Errorf("etcd is %+v", out)
	}
	if len(l.rebooted) != 1 || l.rebooted[0] != planes[2].Node.Address {
		t.Errorf("rebooted %v", l.rebooted)
	}
}
