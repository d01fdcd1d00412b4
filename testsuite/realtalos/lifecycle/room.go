package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Room runs several machines side by side.
type Room struct {
	Booter guest.Booter
	// Server describes the nth machine, from 1, without its name, user data and version.
	Server  func(n int) guest.Server
	Network cluster.Network
	// Endpoint is the address of the Kubernetes API, at which nothing answers.
	Endpoint string
	Patch    string
	// Poll is the time between two looks at a machine.
	Poll time.Duration
	// Put and Keys are a client of the etcd at an address.
	Put  func(ctx context.Context, address string, bundle secrets.Value, key string) error
	Keys func(ctx context.Context, address string, bundle secrets.Value, prefix string) (keys []string, revision uint64, err error)
	// Trouble returns an error if waiting for the machines will not help.
	Trouble func() error
}

const (
	// stepTimeout is for machines that share a processor. Talos tries for ten minutes to promote a learner.
	stepTimeout = 15 * time.Minute
	// A machine that has not answered after bootTimeout is restarted, until it has booted firstBoots times.
	bootTimeout, firstBoots = 10 * time.Minute, 4
)

// site is a Room as a Site. It knows the machines by their names.
type site struct {
	room    Room
	version string
	begun   time.Time
	guests  map[string]guest.Guest
	servers map[string]guest.Server
}

func (s *site) Address() string             { return s.room.Endpoint }
func (s *site) Patch() string               { return s.room.Patch }
func (s *site) Elapsed() time.Duration      { return time.Since(s.begun) }
func (*site) StepTimeout() time.Duration    { return stepTimeout }
func (s *site) PollInterval() time.Duration { return s.room.Poll }

func (s *site) Boot(name string, userData []byte) error {
	server := s.room.Server(len(s.servers) + 1)
	server.Name, server.UserData, server.Image.TalosVersion = name, userData, s.version
	s.servers[name], s.guests[name] = server, s.room.Booter.Boot(server)
	return nil
}

// planes is a cluster of three control planes in a Room, with a client that writes to their etcd.
type planes struct {
	*Cluster
	site   *site
	nodes  []wire.UpgradeTarget
	client *writer
	timed  func(what string, work func())
}

// form creates the machines at once, as a provision does, and returns when all vote.
func form(t *testing.T, room Room, version string) *planes {
	t.Helper()
	s := &site{room: room, version: version, begun: time.Now(), guests: map[string]guest.Guest{}, servers: map[string]guest.Server{}}
	t.Cleanup(func() {
		for _, g := range s.guests {
			g.Destroy()
		}
	})
	p := &planes{Cluster: newCluster(t, s, version, room.Network), site: s, timed: timed(t)}
	var last wire.Observation
	p.heartbeat = func(seen wire.Observation) error {
		if seen != last {
			t.Logf("%6.1fs          %s %s", s.Elapsed().Seconds(), seen.Saw, seen.LastError)
		}
		last = seen
		return room.Trouble()
	}
	p.timed("three machines with Talos "+version+" answer", func() { p.add(3) })
	p.timed("etcd is bootstrapped, and the others join it", func() {
		do(p.Cluster, none(p.etcd.BootstrapEtcd), etcdact.BootstrapEtcdInput{Ref: p.ref, Node: p.nodes[0].Node})
		p.waitVoters()
	})
	bundle, err := p.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	p.client = startWriter(t, room, bundle, p.addresses())
	p.step("a client writes", func() {})
	return p
}

// step runs a step, after which etcd must confirm writes.
func (p *planes) step(what string, work func()) {
	p.t.Helper()
	p.timed(what, func() {
		work()
		p.client.awaitWrite()
	})
}

// add creates machines, and returns when they answer.
func (p *planes) add(count int) {
	p.t.Helper()
	for range count {
		id := fmt.Sprint("c", len(p.site.servers)+1)
		do(p.Cluster, p.cloud.EnsureMachine, p.machine(id))
		at := p.target(id)
		at.Node.Address = p.site.servers[at.Node.Name].Loopback.String()
		p.nodes = append(p.nodes, at)
	}
	for _, at := range p.nodes[len(p.nodes)-count:] {
		p.awaitFirstBoot(at.Node)
		do(p.Cluster, p.talos.WaitMachineAPI, activities.WaitMachineAPIInput{Ref: p.ref, Group: at.Group, Role: at.Role, Node: at.Node})
	}
}

// awaitFirstBoot restarts a machine that waits for ever for its config drive.
func (p *planes) awaitFirstBoot(node cluster.NodeAddress) {
	p.t.Helper()
	machine, watch := p.site.guests[node.Name], talosact.WatchBootInput{Ref: p.ref, Nodes: []cluster.NodeAddress{node}, For: 10 * p.site.room.Poll}
	boots, earlier, begun, suspect := 1, 0, time.Now(), false
	for len(do(p.Cluster, p.talos.WatchBoot, watch).Answered) == 0 {
		console := machine.Log()
		away := DrivePutAway([]byte(strings.Join(console[min(earlier, len(console)):], "\n")))
		if (!away || !suspect) && time.Since(begun) < bootTimeout {
			suspect = away
			continue
		}
		if boots == firstBoots {
			p.t.Fatalf("%s has not answered after %d boots", node.Name, boots)
		}
		p.t.Logf("%s does not answer, and is restarted; it waits for its config drive: %t", node.Name, away)
		machine.Reboot()
		boots, earlier, begun, suspect = boots+1, len(console), time.Now(), false
	}
}

// waitVoters returns the leader, when exactly the nodes vote.
func (p *planes) waitVoters() wire.UpgradeTarget {
	p.t.Helper()
	leader := do(p.Cluster, p.etcd.WaitEtcdGate, etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.nodes, Stable: 2 * p.site.room.Poll}).Leader
	return p.nodes[slices.Index(activities.NodeNames(p.nodes), leader)]
}

// without is the input for the checks of etcd before work on a node.
func (p *planes) without(at wire.UpgradeTarget) etcdact.EtcdGateInput {
	return etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.nodes, Leaving: at.Node.Name}
}

// relieve returns when etcd has quorum without a node, and another leader.
func (p *planes) relieve(at wire.UpgradeTarget) {
	p.t.Helper()
	do(p.Cluster, p.etcd.WaitEtcdGate, p.without(at))
	do(p.Cluster, none(p.etcd.ForfeitLeadership), p.without(at))
}

func (p *planes) addresses() (out []string) {
	for _, at := range p.nodes {
		out = append(out, at.Node.Address)
	}
	return out
}
