package talosact_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// hungMachine is a machine whose Talos answers a second after the cloud has restarted it.
type hungMachine struct {
	cloud.Provider // panics where a test expects no call
	mu             sync.Mutex
	restarts       []time.Time
}

func (m *hungMachine) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return m, "account", nil
}

func (m *hungMachine) RestartMachine(context.Context, cloud.MachineRef) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.restarts = append(m.restarts, time.Now())
	return nil
}

// slowPeers is a cluster with a hung machine, and an etcd that answers after a delay.
type slowPeers struct {
	*fixture.Cluster
	machine *hungMachine
	delay   time.Duration
}

func (p slowPeers) Probe(context.Context, secrets.Value, string) (live.NodeProbe, error) {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	if r := p.machine.restarts; len(r) == 0 || time.Since(r[len(r)-1]) < time.Second {
		return live.NodeProbe{}, fault.New(fault.Unavailable, "dial", "no answer")
	}
	return live.NodeProbe{}, nil
}

func (p slowPeers) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	time.Sleep(p.delay)
	return p.Cluster.EtcdHealth(ctx, bundle, address)
}

// A second run does not restart a machine that the first has brought up.
func TestRepeatedRestartOfASilentMachine(t *testing.T) {
	// The first run begins at once, and gets its answers at once.
	for name, second := range map[string]struct{ begins, etcdTakes time.Duration }{
		"one after the other": {begins: time.Minute},
		"at once":             {etcdTakes: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			s, machine, in := fixture.New(), &hungMachine{}, silentMachine(fixture.Plane(4))
			in.Peers = fixture.Planes
			slow, fast := s.Activities().Talos, s.Activities().Talos
			slow.Machines, slow.Clouds = slowPeers{s, machine, second.etcdTakes}, machine
			fast.Machines, fast.Clouds = slowPeers{s, machine, time.Millisecond}, machine
			var booted [2]bool
			attempts(t, 1, func(ctx context.Context) error {
				run := func(i int, a *talosact.Talos) {
					out, err := a.RestartSilentMachine(ctx, in)
					if booted[i] = out.Booted; err != nil {
						t.Error(err)
					}
				}
				var both sync.WaitGroup
				both.Go(func() { run(0, fast) })
				both.Go(func() {
					time.Sleep(second.begins)
					run(1, slow)
				})
				both.Wait()
				return nil
			})
			if diff := cmp.Diff([2]bool{false, true}, booted); diff != "" || len(machine.restarts) != 1 {
				t.Errorf("%d restarts; booted (-want +got):\n%s", len(machine.restarts), diff)
			}
		})
	}
}

// Only a member with a leader lists the others. Without a list, the silent machines may have quorum among themselves.
func TestRestartWithoutAListOfMembers(t *testing.T) {
	leaderless, down := live.EtcdHealth{Running: true}, live.EtcdHealth{}
	for name, tc := range map[string]struct {
		etcd       live.EtcdHealth
		peerSilent bool
		want       fault.Kind
		restarts   int
	}{
		"one has no leader, one is silent": {etcd: leaderless, peerSilent: true, want: fault.Unavailable},
		"one runs no etcd, one is silent":  {etcd: down, peerSilent: true, want: fault.Unavailable},
		"quorum is lost already":           {etcd: leaderless, restarts: 1},
		"etcd has not been started":        {etcd: down, restarts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			b, in := newFirstBoots(fixture.Planes[2]), silentMachine(fixture.Planes[2])
			in.Peers = fixture.Planes[:2]
			for _, peer := range in.Peers {
				b.Nodes[peer.Node.Address].Etcd = tc.etcd
			}
			if tc.peerSilent {
				b.Silent(in.Peers[1])
			}
			_, err := fixture.Act(t, b.talos().RestartSilentMachine, in)
			fixture.WantType(t, err, tc.want)
			if len(b.restarts) != tc.restarts {
				t.Errorf("%d restarts, want %d", len(b.restarts), tc.restarts)
			}
		})
	}
}

// Talos adds a member before it starts etcd, so at first only its address is known.
func TestMemberWithoutANameIsNotRestarted(t *testing.T) {
	b, in := newFirstBoots(fixture.Planes[2]), silentMachine(fixture.Planes[2])
	in.Peers = fixture.Planes[:2]
	for _, peer := range in.Peers {
		member := &b.Nodes[peer.Node.Address].Etcd.Members[2]
		member.Name, member.Address, member.Learner = "", in.Node.Address, true
	}
	_, err := fixture.Act(t, b.talos().RestartSilentMachine, in)
	fixture.WantType(t, err, fault.Unsafe)
}
