package talos_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// Schematics as the Image Factory names them.
const (
	oldSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	newSchematic = "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515"
)

func installer(schematic, version string) string {
	return "factory.talos.dev/openstack-installer/" + schematic + ":" + version
}

// machines are one emulated cloud with control planes of one cluster.
type machines struct {
	t      *testing.T
	lab    *nodetest.Cloud
	bundle secrets.Value
	// rendered is the version that configs are rendered for; older nodes take
	// them too.
	rendered string
	nodes    []*talosnode.Node
	servers  []guest.Server
}

// newMachines boots control planes of a version and waits until all vote.
func newMachines(t *testing.T, version string, count int, options ...nodetest.Option) *machines {
	t.Helper()
	m := &machines{t: t, lab: nodetest.New(t, options...), rendered: version}
	if strings.HasPrefix(version, "v1.12.") {
		m.rendered = "v1.13.5" // the oldest contract that is rendered; 1.12 knows all of it
	}
	contract, err := talosversion.Contract(m.rendered)
	if err != nil {
		t.Fatal(err)
	}
	m.bundle = bundle(t, contract)
	for i := range count {
		m.boot(version)
		if i > 0 {
			continue
		}
		await(t, "bootstrap", func(ctx context.Context) (bool, string, error) {
			return true, "", m.on(0, func(n *talos.Node) error {
				_, err := n.Bootstrap(ctx)
				return err
			})
		})
	}
	m.awaitVoters(0, count)
	for i := range count {
		m.awaitReady(i, func(live.NodeFacts) bool { return true })
	}
	return m
}

func (m *machines) name(i int) string { return "demo-cp-" + string(rune('1'+i)) }

func (m *machines) config(i int, change ...func(*machineconfig.RenderRequest)) secrets.Value {
	m.t.Helper()
	return render(m.t, m.bundle, m.rendered, m.name(i), change...)
}

func (m *machines) boot(version string) {
	i := len(m.servers)
	s := m.lab.Server(m.name(i), m.config(i).Reveal(), image(version))
	m.servers = append(m.servers, s)
	m.nodes = append(m.nodes, m.lab.Boot(s))
}

// machineAPI is the client under test.
var machineAPI talos.Machines

func (m *machines) address(i int) string { return m.servers[i].Loopback.String() }

// on dials, works and closes, as the worker does.
func (m *machines) on(i int, work func(*talos.Node) error) error {
	n, err := talos.Dial(m.t.Context(), m.bundle, m.address(i))
	if err != nil {
		return err
	}
	return errors.Join(work(n), n.Close())
}

func (m *machines) must(i int, what string, work func(*talos.Node) error) {
	m.t.Helper()
	if err := m.on(i, work); err != nil {
		m.t.Fatalf("%s: %s: %v", what, fault.KindOf(err), err)
	}
}

// refused checks that work fails with a kind and says why.
func (m *machines) refused(i int, what string, kind fault.Kind, text string, work func(*talos.Node) error) {
	m.t.Helper()
	err := m.on(i, work)
	if fault.KindOf(err) != kind || !strings.Contains(err.Error(), text) {
		m.t.Errorf("%s: got %s, want %s with %q: %v", what, fault.KindOf(err), kind, text, err)
	}
}

func (m *machines) facts(i int) live.NodeFacts {
	m.t.Helper()
	f, err := machineAPI.Facts(m.t.Context(), m.bundle, m.address(i))
	if err != nil {
		m.t.Fatal(err)
	}
	return f
}

// awaitReady waits until a node is ready and as wanted.
func (m *machines) awaitReady(i int, wanted func(live.NodeFacts) bool) live.NodeFacts {
	m.t.Helper()
	var got live.NodeFacts
	await(m.t, m.name(i)+" ready", func(ctx context.Context) (bool, string, error) {
		f, err := machineAPI.Facts(ctx, m.bundle, m.address(i))
		got = f
		return err == nil && f.Stage == "running" && f.Ready && wanted(f), f.Version + " " + f.Schematic + " " + f.Stage, err
	})
	return got
}

func (m *machines) health(i int) live.EtcdHealth {
	m.t.Helper()
	h, err := machineAPI.EtcdHealth(m.t.Context(), m.bundle, m.address(i))
	if err != nil {
		m.t.Fatal(err)
	}
	return h
}

func (m *machines) awaitVoters(i, count int) {
	m.t.Helper()
	await(m.t, "voters", func(ctx context.Context) (bool, string, error) {
		h, err := machineAPI.EtcdHealth(ctx, m.bundle, m.address(i))
		voters := 0
		for _, member := range h.Members {
			if !member.Learner {
				voters++
			}
		}
		return h.Running && h.Leader != 0 && voters == count && len(h.Members) == count, "", err
	})
}

// leader returns the machine that leads etcd.
func (m *machines) leader() int {
	m.t.Helper()
	h := m.health(0)
	for _, member := range h.Members {
		if member.ID == h.Leader {
			return slices.IndexFunc(m.servers, func(s guest.Server) bool { return s.Name == member.Name })
		}
	}
	m.t.Fatal("there is no leader")
	return -1
}
