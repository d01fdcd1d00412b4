//go:build systems

package members

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/lives/activitytest"
)

const (
	// allNodes is the number of nodes, with the spare one.
	allNodes = 4
	// patience only ends a hang.
	patience = 2 * time.Minute
	// poll is the time between two checks. Activities refuse after ten, which is longer than an election.
	poll = 300 * time.Millisecond
)

// talosOf is a version of Talos with each minor version of etcd.
var talosOf = map[int]string{older: "v1.13.5", newest: "v1.14.1"}

func name(node int) string { return activitytest.Plane(node + 1).Node.Name }

// planes are control planes with an etcd and a machine API, and the product's activities and client for them.
type planes struct {
	t     *testing.T
	ctx   context.Context
	pki   pki
	etcd  etcd
	minor int
	apis  []*machineAPI
	ref   cluster.Ref
	// cloud has the machines as the activities see them.
	cloud []cloud.Machine
	world *activitytest.Cluster
	on    *etcdact.Etcd
	// nodes are those that the activities are told of, and ids the members with which the first three began.
	nodes []int
	ids   []uint64
	// minors are what the nodes run.
	minors [allNodes]atomic.Int32
}

func newPlanes(t *testing.T, keys pki, e etcd, minor int) *planes {
	p := &planes{t: t, ctx: t.Context(), pki: keys, etcd: e, minor: minor, ref: fixture.Ref, world: activitytest.Setup{}.New(t), nodes: []int{0, 1, 2}}
	for i := range allNodes {
		p.apis = append(p.apis, serve(t, keys, e, i))
		p.minors[i].Store(int32(minor))
	}
	for _, i := range p.nodes {
		n := activitytest.Plane(i + 1).Node
		p.cloud = append(p.cloud, cloud.Machine{Ref: cloud.MachineRef{ID: n.MachineID}, Name: n.Name, State: cloud.MachineRunning, Public: n.Address})
	}
	p.world.UseBundle(keys.bundle)
	p.world.ShowMachines(p.cloud...)
	p.on = p.world.Etcd
	p.on.Machines, p.on.Timing = machines{planes: p}, wire.Timing{Poll: poll}
	p.healthy()
	for _, i := range p.nodes {
		p.ids = append(p.ids, p.id(i))
	}
	return p
}

// machines is the product's client. It answers itself only what has nothing to do with etcd.
type machines struct {
	talos.Machines
	planes *planes
}

func (m machines) Facts(_ context.Context, _ secrets.Value, address string) (live.NodeFacts, error) {
	i := slices.IndexFunc(m.planes.apis, func(a *machineAPI) bool { return a.address == address })
	return live.NodeFacts{Hostname: name(i), Version: talosOf[int(m.planes.minors[i].Load())], Stage: "running", Ready: true}, nil
}

func (p *planes) address(node int) string { return p.apis[node].address }

func (p *planes) targets() (out []wire.UpgradeTarget) {
	for _, i := range p.nodes {
		t := activitytest.Plane(i + 1)
		t.Node.Address, t.Node.Private = p.address(i), peerHost(i)
		out = append(out, t)
	}
	return out
}

// drop forgets a node, as the record does after its deletion.
func (p *planes) drop(node int) {
	p.nodes = slices.DeleteFunc(p.nodes, func(i int) bool { return i == node })
}

// act runs an activity with a time limit.
func act[In, Out any](limit time.Duration, f func(context.Context, In) (Out, error), in In) (out Out, err error) {
	var suite testsuite.WorkflowTestSuite
	suite.SetLogger(log.NewStructuredLogger(slog.New(slog.DiscardHandler)))
	env := suite.NewTestActivityEnvironment()
	env.SetWorkerOptions(worker.Options{Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
	run := func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		out, err = f(ctx, in)
		return err
	}
	env.RegisterActivity(run)
	_, err = env.ExecuteActivity(run)
	return out, err
}

func (p *planes) do(f func(context.Context, etcdact.RemoveEtcdMemberInput) error, in etcdact.RemoveEtcdMemberInput) error {
	_, err := act(patience, func(ctx context.Context, in etcdact.RemoveEtcdMemberInput) (struct{}, error) {
		return struct{}{}, f(ctx, in)
	}, in)
	return err
}

// until repeats something until it succeeds. On a busy machine etcd may elect a leader at any time, and refuses calls meanwhile.
func (p *planes) until(what string, try func() error) {
	p.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(poll) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("waited in vain until %s: %v", what, err)
		}
	}
}

// holds returns what was seen as an error, unless it was right.
func holds(right bool, seen any) error {
	if right {
		return nil
	}
	return fmt.Errorf("%+v", seen)
}

// refused requires an error of etcd itself.
func (p *planes) refused(err error, text string) {
	p.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		p.t.Errorf("etcd answers %v, want %q", err, text)
	}
}

// fails requires an error of an activity.
func (p *planes) fails(err error, kind fault.Kind, words ...string) {
	p.t.Helper()
	fixture.WantType(p.t, err, kind, words...)
}

func (p *planes) read() etcdact.EtcdState {
	p.t.Helper()
	v, err := act(patience, func(ctx context.Context, nodes []wire.UpgradeTarget) (etcdact.EtcdState, error) {
		return etcdact.ReadEtcd(ctx, p.on.Machines, p.pki.bundle, nodes)
	}, p.targets())
	must(p.t, err)
	return v
}

// id asks a node for that of its member.
func (p *planes) id(node int) (id uint64) {
	p.t.Helper()
	p.until(name(node)+" answers", func() error {
		s, err := p.etcd.status(p.ctx, node)
		id = s.GetMemberId()
		return err
	})
	return id
}

// leader waits until all that answer name the same one, and that is among them.
func (p *planes) leader() (node int) {
	p.t.Helper()
	p.until("there is a leader", func() error {
		v := p.read()
		for _, node = range p.nodes {
			if _, answers := v.Seen[v.Leader]; answers && name(node) == v.Leader {
				return nil
			}
		}
		return holds(false, v)
	})
	return node
}

// healthy requires that the gate opens, and that etcd then takes a write.
func (p *planes) healthy() {
	p.t.Helper()
	out, err := act(patience, p.on.WaitEtcdGate, etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.targets()})
	if want := slices.Sorted(slices.Values(activities.NodeNames(p.targets()))); err != nil || !slices.Equal(out.Voters, want) {
		p.t.Fatalf("the voters are %v, want %v: %v", out.Voters, want, err)
	}
	p.writes()
}

func (p *planes) writes() {
	p.t.Helper()
	p.until("etcd takes a write", func() error { return p.etcd.write(p.ctx, p.nodes[0]) })
}

// waits requires that the gate stays shut, and says why.
func (p *planes) waits(words ...string) {
	p.t.Helper()
	limit := poll
	p.until(fmt.Sprintf("the gate says %q", words), func() error {
		limit += poll // a busy machine needs longer for one check
		_, err := act(limit, p.on.WaitEtcdGate, etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.targets()})
		if err == nil {
			p.t.Fatal("the gate is open")
		}
		return holds(!slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(err.Error(), w) }), err)
	})
}

func (p *planes) removal(node int) etcdact.RemoveEtcdMemberInput {
	return etcdact.RemoveEtcdMemberInput{Ref: p.ref, Nodes: p.targets(), Name: name(node)}
}

// removes requires that the activity succeeds, and that etcd then has lost this member and no other.
func (p *planes) removes(node int) {
	p.t.Helper()
	p.until(name(node)+" is removed", func() error { return p.do(p.on.RemoveEtcdMember, p.removal(node)) })
	others := slices.DeleteFunc(slices.Clone(p.nodes), func(i int) bool { return i == node })
	var got, want []string
	p.until("the members are listed", func() error {
		all, err := p.etcd.members(p.ctx, others[0])
		for _, m := range all {
			got = append(got, m.GetHostname())
		}
		return err
	})
	for _, i := range others {
		want = append(want, name(i))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		p.t.Fatalf("the members are %q, want %q", got, want)
	}
}

func (p *planes) forfeits(node int) {
	p.t.Helper()
	in := etcdact.EtcdGateInput{Ref: p.ref, Nodes: p.targets(), Leaving: name(node)}
	_, err := act(patience, func(ctx context.Context, in etcdact.EtcdGateInput) (struct{}, error) {
		return struct{}{}, p.on.ForfeitLeadership(ctx, in)
	}, in)
	if err != nil || p.leader() == node {
		p.t.Fatalf("%s has not handed over: %v", name(node), err)
	}
}

func (p *planes) proveLost() (etcdact.EtcdLoss, error) {
	return act(patience, p.on.ProveEtcdLost, etcdact.EtcdLossInput{Ref: p.ref, Nodes: p.targets(), MayBeCorrupt: true})
}

// joins does what Talos does on a node without data, except for the promotion.
func (p *planes) joins(node int) {
	p.t.Helper()
	p.etcd.wipe(node)
	p.until(name(node)+" is added", func() error { return p.etcd.add(p.ctx, p.nodes[0], node) })
	p.etcd.start(node, p.minor)
}

func (p *planes) promotes(node int) {
	p.t.Helper()
	p.until(name(node)+" is promoted", func() error { return p.etcd.promote(p.ctx, p.nodes[0], p.id(node)) })
	p.healthy()
}

// lose turns a machine off.
func (p *planes) lose(node int) {
	p.apis[node].off.Store(true)
	p.etcd.stop(node)
	p.cloud[node].State = cloud.MachineStopped
	p.world.ShowMachines(p.cloud...)
}

func (p *planes) restarts(node, minor int) {
	p.etcd.stop(node)
	p.minors[node].Store(int32(minor))
	p.etcd.start(node, minor)
}

// raises raises an alarm, which all members must then have among the errors of their status.
func (p *planes) raises(member uint64, alarm string) {
	p.t.Helper()
	p.until("the alarm is raised", func() error { return p.etcd.raise(p.ctx, p.nodes[0], member, alarm) })
	p.untilAll("all report the alarm", func(errs []string, _ string) bool { return strings.Contains(strings.Join(errs, " "), "alarm:"+alarm) })
}

func (p *planes) stores(version string) {
	p.t.Helper()
	p.untilAll("the data is of "+version, func(_ []string, storage string) bool { return storage == version })
}

func (p *planes) untilAll(what string, right func(errs []string, storage string) bool) {
	p.t.Helper()
	for _, i := range p.nodes {
		p.until(what, func() error {
			s, err := p.etcd.status(p.ctx, i)
			return errors.Join(err, holds(right(s.GetErrors(), s.GetStorageVersion()), s))
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
