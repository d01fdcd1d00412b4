package activitytest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

var w3 = worker(3)

// hung adds a machine that hangs until the cloud restarts it.
func hung(t wire.UpgradeTarget) change {
	return func(c *scene) {
		c.HangAtBoot(t.Node.Name, 1)
		c.add(t)
	}
}

// probesHang makes them last until their caller gives up.
func probesHang(c *scene) {
	c.Intercept(func(ctx context.Context, call world.Call) error {
		if call.Method == "Probe" {
			<-ctx.Done()
		}
		return nil
	})
}

func TestWatchBoot(t *testing.T) {
	const limit = 20 * time.Second
	silentFor := func(d time.Duration) change {
		return func(c *scene) { time.AfterFunc(d, c.Fail("Probe", w2.Node.Name, failure(fault.Unavailable))) }
	}
	for name, tc := range map[string]struct {
		set      change
		want     outcome
		answered []string
		took     time.Duration
	}{
		"one stays silent":       {silentFor(time.Hour), ok, []string{"a"}, limit},
		"one answers late":       {silentFor(5 * time.Second), ok, []string{"a", "b"}, 6 * time.Second},
		"one answers at the end": {silentFor(limit - time.Second), ok, []string{"a", "b"}, limit},
		"a refusal is an answer": {refusing(w2), ok, []string{"a", "b"}, 0},
		"a probe is interrupted": {probesHang, unavailable(), nil, 0},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			begun := time.Now()
			equal(c, tc.answered,
				act(c, c.WatchBoot, talosact.WatchBootInput{Ref: ref, Nodes: []cluster.NodeAddress{w1.Node, w2.Node}, For: limit}, tc.want).Answered)
			c.want(!tc.want.succeeds() || time.Since(begun) == tc.took && len(c.asked("Probe", w1)) == 1, time.Since(begun), c.asked("Probe", w1))
		})
	}
}

func (c *scene) silentMachine(t wire.UpgradeTarget, peers targets) talosact.RestartSilentMachineInput {
	return talosact.RestartSilentMachineInput{
		Cloud: c.Record().Spec.Cloud, Role: t.Role, Node: t.Node, Peers: peers,
		Machine: cloud.MachineRef{Owner: cloud.Owner{Cluster: ref, Group: t.Group}, ID: t.Node.MachineID, Cloud: c.machine(t).CloudID},
	}
}

func TestRestartSilentMachine(t *testing.T) {
	// A control plane that the worker cannot reach joins etcd by itself, and Talos adds its member before that has a name.
	cutOff := func(c *scene) { c.CutOff("demo-cp-4"); c.add(cp4) }
	nameless := etcd(func(h *live.EtcdHealth) { h.Members[3].Name, h.Members[3].Learner = "", true })
	noRestarts := func(c *scene) { c.ShowMachines() }
	for name, tc := range map[string]struct {
		of       wire.UpgradeTarget
		peers    targets
		set      change
		want     outcome
		booted   bool
		restarts int
	}{
		"a worker node":                      {w3, nil, hung(w3), ok, false, 1},
		"a control plane":                    {cp4, planes, hung(cp4), ok, false, 1},
		"it answers by now":                  {w1, nil, withoutNode(w1), ok, true, 0},
		"a refusal is an answer":             {w1, nil, both(withoutNode(w1), refusing(w1)), ok, true, 0},
		"a worker node has a Node":           {w1, nil, killed(w1), ok, true, 0},
		"a control plane has a Node":         {cp2, nil, killed(cp2), ok, true, 0},
		"etcd was bootstrapped on it":        {cp1, nil, both(killed(cp1), withoutNode(cp1)), ok, true, 0},
		"its probe is interrupted":           {w3, nil, both(hung(w3), probesHang), unavailable(), false, 0},
		"a worker node without Kubernetes":   {w3, nil, both(hung(w3), kubeAway), unavailable(), false, 0},
		"a control plane without Kubernetes": {cp4, planes, both(hung(cp4), kubeAway), ok, false, 1},
		"the cloud's reply is ambiguous":     {w3, nil, both(hung(w3), restartFails(fault.Ambiguous)), ok, false, 1},
		"the request may have taken effect":  {w3, nil, both(hung(w3), restartFails(fault.NotYet)), ok, false, 1},
		"the cloud refuses the worker":       {w3, nil, both(hung(w3), restartFails(fault.Unauthorized)), unauthorized(), false, 1},
		"the cloud cannot restart":           {w3, nil, both(hung(w3), noRestarts), invalid("the cloud cloudscale cannot restart machines"), false, 0},

		"a member of etcd":        {cp4, planes, both(cutOff, kubeAway), unsafe(), false, 0},
		"a member without a name": {cp4, planes, both(cutOff, nameless), unsafe(), false, 0},
		"one peer is silent":      {cp4, planes, both(hung(cp4), killed(cp1)), ok, false, 1},
		"all peers are silent":    {cp4, planes, both(hung(cp4), killed(planes...)), unavailable(), false, 0},

		// Only a member with a leader lists the others. Without a list, the silent machines may have quorum among themselves.
		"one has no leader, two are silent": {cp4, planes, both(hung(cp4), killed(cp2, cp3)), unavailable(), false, 0},
		"two run no etcd, one is silent":    {cp4, planes, both(hung(cp4), etcd(down), killed(cp2)), unavailable(), false, 0},
		"quorum is lost already":            {cp4, planes, both(hung(cp4), etcd(leaderless)), ok, false, 1},
		"etcd has not been started":         {cp4, planes, both(hung(cp4), etcd(down)), ok, false, 1},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			out := act(c, c.RestartSilentMachine, c.silentMachine(tc.of, tc.peers), tc.want)
			c.want(out.Booted == tc.booted && c.sent("RestartMachine") == tc.restarts, out, c.asked("RestartMachine"))
		})
	}
}

func restartFails(kind fault.Kind) change {
	return func(c *scene) { c.answer("RestartMachine", nil, failure(kind)) } // the first request reads the machine
}

// A second run does not restart a machine that the first has brought up, also if that happens while it waits for etcd.
func TestRepeatedRestartOfASilentMachine(t *testing.T) {
	for name, second := range map[string]struct{ begins, etcdTakes time.Duration }{
		"one after the other": {begins: time.Minute},
		"at once":             {etcdTakes: 40 * time.Second},
	} {
		running.run(t, name, func(c *scene) {
			hung(cp4)(c)
			in, slow := c.silentMachine(cp4, planes), *c.wired.Talos
			slow.Machines = &nodes{Talos: c.nodes, etcd: []func(string, *live.EtcdHealth){func(string, *live.EtcdHealth) { time.Sleep(second.etcdTakes) }}}
			var first, later talosact.RestartSilentMachineResult
			c.must(errors.Join(c.atOnce(
				func(ctx context.Context) (err error) { first, err = c.RestartSilentMachine(ctx, in); return err },
				func(ctx context.Context) (err error) {
					time.Sleep(second.begins)
					later, err = slow.RestartSilentMachine(ctx, in)
					return err
				})...))
			c.want(!first.Booted && later.Booted && c.happened(world.Restarted) == 1, first, later, c.Events())
		})
	}
}

// unconfigured are nodes that wait for a config.
type unconfigured struct{ world.Talos }

func (unconfigured) Probe(context.Context, secrets.Value, string) (live.NodeProbe, error) {
	return live.NodeProbe{Maintenance: true}, nil
}

// A node that waits for a config cannot prove its identity, and gets none.
func TestMachineWithoutUserData(t *testing.T) {
	small.test(t, func(c *scene) {
		c.nodes.Talos = unconfigured{c.nodes.Talos}
		act(c, c.WaitMachineAPI, activities.WaitMachineAPIInput{Ref: ref, Group: "cp", Role: cp1.Role, Node: cp1.Node},
			unsafe("demo-cp-1 (192.0.2.101:50000) waits for a machine config", "does not send it one"))
	})
}

// oneDocument is a cloud that accepts only the first document of a config.
type oneDocument struct{ Provider }

func (o oneDocument) Capabilities() cloud.Capabilities {
	caps := o.Provider.Capabilities()
	caps.UserDataFirst = true
	return caps
}

func onlyFirstDocument(c *scene) {
	c.accounts.wrap = func(p Provider) cloud.Provider { return oneDocument{p} }
}

// begun are nodes that have only the first document. The second worker node does not answer yet.
type begun struct {
	world.Talos
	mu    sync.Mutex
	asked []string
	got   []string
}

func (b *begun) Complete(_ context.Context, _ secrets.Value, address string, whole func() (secrets.Value, error)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked = append(b.asked, address); address == w2.Node.Address {
		return failure(fault.Unavailable)
	}
	config, err := whole()
	b.got = append(b.got, cluster.Digest(config.Reveal()))
	return err
}

func TestCompletionOfWorkers(t *testing.T) {
	var members []wire.MemberFact
	for i := range 4 {
		n := worker(i + 1).Node
		members = append(members, wire.MemberFact{ID: n.MachineID, Name: n.Name, State: cloud.MachineRunning, Public: n.Address})
	}
	members[2].State, members[3].Joined = cloud.MachineCreating, true
	for name, tc := range map[string]struct {
		first bool
		owner cloud.Owner
		asked []string // in two looks
	}{
		"those that run and have not joined": {true, ofWorkers, []string{w1.Node.Address, w2.Node.Address, w2.Node.Address}},
		"a cloud that takes whole configs":   {false, ofWorkers, nil},
		"control planes are waited for":      {true, cloud.Owner{Cluster: ref, Group: cluster.ControlPlaneGroup}, nil},
		"a cluster that Ichor did not make":  {true, standAlone, nil},
	} {
		recorded.run(t, name, func(c *scene) {
			nodes, done := &begun{}, map[string]bool{}
			c.nodes.Talos = nodes
			for range 2 {
				why := act(c, func(ctx context.Context, caps cloud.Capabilities) (map[string]string, error) {
					return c.wired.Talos.Completion.Workers(ctx, caps, tc.owner, members, done)
				}, cloud.Capabilities{UserDataFirst: tc.first})
				c.want((why["b"] != "") == (tc.asked != nil) && why["a"] == "", why)
			}
			if equal(c, tc.asked, slices.Sorted(slices.Values(nodes.asked))); tc.asked != nil {
				equal(c, []string{cluster.Digest(c.configOf(w1).Reveal())}, nodes.got)
			}
		})
	}
}

// Every machine is created by EnsureMachine, and a control plane is ready only when it has its complete config.
func TestNewControlPlanesGetTheNewestAPIServer(t *testing.T) {
	small.test(t, func(c *scene) {
		c.Edit(func(r *cluster.Record) { r.VersionsAhead = newerAPIServer })
		c.NextAddress(104)
		act(c, c.EnsureMachine, c.newMachine(cp4))
		nodes := &begun{Talos: c.nodes.Talos}
		c.nodes.Talos = nodes
		onlyFirstDocument(c)
		act(c, c.WaitMachineAPI, activities.WaitMachineAPIInput{Ref: ref, Group: "cp", Role: cp4.Role, Node: cp4.Node})
		m := c.machine(cp4)
		equal(c, []string{newerAPIServer.APIServer, kubernetesVersion}, []string{m.APIServer, m.Kubelet})
		equal(c, []string{cluster.Digest([]byte(m.Config))}, nodes.got)
	})
}
