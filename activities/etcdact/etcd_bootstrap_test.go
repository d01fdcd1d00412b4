package etcdact_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// beginners are control planes of a cluster without an etcd.
type beginners struct {
	activities.Machines // panics where a test expects no call
	fixture             *fixture.Cluster
	begun               []string
}

func (b *beginners) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	return b.fixture.Facts(ctx, bundle, address)
}

func (b *beginners) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	return b.fixture.EtcdHealth(ctx, bundle, address)
}

func (b *beginners) Bootstrap(_ context.Context, _ secrets.Value, address string) error {
	b.begun = append(b.begun, address)
	return nil
}

func TestBootstrapEtcd(t *testing.T) {
	running := live.EtcdHealth{Running: true, MemberID: 9, Leader: 9}
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster, *etcdact.BootstrapEtcdInput)
		want  fault.Kind
		words []string
		begun int
	}{
		{name: "the recorded one", begun: 1},
		{
			name: "another than the recorded one", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Rec.BootstrapMachine = "n2" },
			want:  fault.Unsafe,
			words: []string{"not the recorded"},
		},
		{
			name: "a peer runs etcd", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Nodes["192.0.2.52"].Etcd = running },
			want:  fault.Unsafe,
			words: []string{"demo-cp-n3, it is not true that"},
		},
		{
			name: "a peer's etcd has no leader", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Nodes["192.0.2.52"].Etcd.Running = true },
			want: fault.Unavailable, words: []string{"its member has no leader"},
		},
		{
			name: "a network split hides a peer", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) {
				s.Silent(fixture.FreshPlane("n3", "192.0.2.52"))
			},
			want: fault.Unavailable, words: []string{"demo-cp-n3 (192.0.2.52:50000) is unreachable, so Ichor cannot verify"},
		},
		{name: "wrong credential", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) {
			s.Nodes["192.0.2.52"].Err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}, want: fault.Unauthorized},
		{
			name: "another node has its address", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Nodes["192.0.2.50"].Name = "node2" },
			want: fault.Unavailable, words: []string{"node2 answers at 192.0.2.50"},
		},
		{name: "alone", begun: 1, set: func(_ *fixture.Cluster, in *etcdact.BootstrapEtcdInput) { in.Peers = nil }},
		{name: "it runs already", set: func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Nodes["192.0.2.50"].Etcd = running }},
		{
			name: "it runs already, without a leader",
			set:  func(s *fixture.Cluster, _ *etcdact.BootstrapEtcdInput) { s.Nodes["192.0.2.50"].Etcd.Running = true },
			want: fault.Unavailable, words: []string{"its member has no leader"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s, fresh := fixture.WithFreshPlanes()
			s.Rec.BootstrapMachine = "n1"
			in := etcdact.BootstrapEtcdInput{Ref: fixture.Ref, Node: fresh[0].Node, Peers: []cluster.NodeAddress{fresh[1].Node, fresh[2].Node}}
			if tc.set != nil {
				tc.set(s, &in)
			}
			b := &beginners{fixture: s}
			etcd := &etcdact.Etcd{Store: fixture.Store{Cluster: s}, Machines: b, Timing: wire.Timing{Poll: time.Millisecond}}
			fixture.WantType(t, fixture.Do(t, etcd.BootstrapEtcd, in), tc.want, tc.words...)
			if len(b.begun) != tc.begun {
				t.Errorf("begun on %v", b.begun)
			}
		})
	}
}

// latecomers are control planes whose etcd joins only after a reboot.
type latecomers struct {
	activities.Machines // panics where a test expects no call
	fixture             *fixture.Cluster
	rebooted            []string
}

func (l *latecomers) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	return l.fixture.Facts(ctx, bundle, address)
}

func (l *latecomers) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	if address == fixture.Planes[2].Node.Address && len(l.rebooted) == 0 {
		return live.EtcdHealth{Service: etcdact.EtcdFailed}, nil
	}
	h, err := l.fixture.EtcdHealth(ctx, bundle, address)
	h.Service = "Running"
	return h, err
}

func (l *latecomers) Reboot(_ context.Context, _ secrets.Value, address string, _ live.RebootMode) error {
	l.rebooted = append(l.rebooted, address)
	return fault.New(fault.Ambiguous, "reboot", "the answer was lost")
}

// A control plane that booted long before the bootstrap has stopped trying to join etcd.
func TestWaitEtcdOfLatecomers(t *testing.T) {
	l := &latecomers{fixture: fixture.New()}
	etcd := &etcdact.Etcd{Store: fixture.Store{Cluster: l.fixture}, Machines: l, Timing: fixture.Quick}
	out, err := fixture.Act(t, etcd.WaitEtcd,
		etcdact.WaitEtcdInput{Ref: fixture.Ref, Nodes: []cluster.NodeAddress{fixture.Planes[0].Node, fixture.Planes[1].Node, fixture.Planes[2].Node}})
	fixture.WantType(t, err, "")
	if !out.Running || out.Service != "Running" || out.Leader != "demo-cp-2" || !slices.Equal(out.Voters, activities.NodeNames(fixture.Planes)) {
		t.Errorf("etcd is %+v", out)
	}
	if len(l.rebooted) != 1 || l.rebooted[0] != fixture.Planes[2].Node.Address {
		t.Errorf("rebooted %v", l.rebooted)
	}
}
