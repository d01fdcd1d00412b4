package talosact_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// firstBoots is a fixture whose nodes can be probed, in a cloud that restarts machines.
type firstBoots struct {
	*fixture.Cluster
	// hangs makes a probe last until its caller gives up.
	hangs bool
	// reply is the cloud's to each request in restarts.
	reply    error
	restarts []cloud.MachineRef
}

// newFirstBoots returns a cluster in which some machines do not answer and have no Node.
func newFirstBoots(silent ...wire.UpgradeTarget) *firstBoots {
	b := &firstBoots{Cluster: fixture.New()}
	for _, t := range silent {
		b.Nodes[t.Node.Address].Err = fault.New(fault.Unavailable, "dial", "no answer")
		delete(b.ObjectsOf, t.Node.Name)
	}
	return b
}

func (b *firstBoots) Probe(ctx context.Context, _ secrets.Value, address string) (live.NodeProbe, error) {
	if b.hangs {
		<-ctx.Done()
		return live.NodeProbe{}, ctx.Err()
	}
	return live.NodeProbe{}, b.OnNode("probe", address, func(*fixture.Node) error { return nil })
}

func (b *firstBoots) Open(ctx context.Context, c cluster.Cloud) (cloud.Provider, string, error) {
	p, account, err := b.Cluster.Open(ctx, c)
	return restartingCloud{p, b}, account, err
}

func (b *firstBoots) talos() *talosact.Talos {
	a := b.Activities().Talos
	a.Machines, a.Clouds, a.Timing.Poll = b, b, 100*time.Millisecond
	return a
}

type restartingCloud struct {
	cloud.Provider
	of *firstBoots
}

func (r restartingCloud) RestartMachine(_ context.Context, ref cloud.MachineRef) error {
	r.of.restarts = append(r.of.restarts, ref)
	return r.of.reply
}

func TestWatchBoot(t *testing.T) {
	const limit = time.Second
	first, second := fixture.Workers[0], fixture.Workers[1]
	// replies gives the second machine another reply from its nth probe on.
	replies := func(n int, err error) func(*firstBoots) {
		return func(b *firstBoots) {
			b.Hook = func(_, address string, _ bool) error {
				if address == second.Node.Address && b.Count("probe "+address) >= n {
					b.Nodes[address].Err = err
				}
				return nil
			}
		}
	}
	for name, tc := range map[string]struct {
		before   func(*firstBoots)
		answered []string
		took     time.Duration
		want     fault.Kind
	}{
		"one stays silent":       {before: func(*firstBoots) {}, answered: []string{"w1"}, took: limit},
		"one answers late":       {before: replies(4, nil), answered: []string{"w1", "w2"}, took: 300 * time.Millisecond},
		"one answers at the end": {before: replies(11, nil), answered: []string{"w1", "w2"}, took: limit},
		"a refusal is an answer": {before: replies(1, fault.New(fault.Unauthorized, "dial", "another CA")), answered: []string{"w1", "w2"}},
		"a probe is interrupted": {before: func(b *firstBoots) { b.hangs = true }, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFirstBoots(second)
			tc.before(b)
			var took time.Duration
			out, err := fixture.Act(t, func(ctx context.Context, in talosact.WatchBootInput) (talosact.WatchBootResult, error) {
				defer func(begun time.Time) { took = time.Since(begun) }(time.Now())
				return b.talos().WatchBoot(ctx, in)
			}, talosact.WatchBootInput{Ref: fixture.Ref, Nodes: []cluster.NodeAddress{first.Node, second.Node}, For: limit})
			fixture.WantType(t, err, tc.want)
			if diff := cmp.Diff(tc.answered, out.Answered); diff != "" {
				t.Errorf("answered (-want +got):\n%s", diff)
			}
			if probes := b.Count("probe " + first.Node.Address); err == nil && (took != tc.took || probes != 1) {
				t.Errorf("it took %s, want %s; the machine that answers was asked %d times", took, tc.took, probes)
			}
		})
	}
}

func silentMachine(t wire.UpgradeTarget) talosact.RestartSilentMachineInput {
	return talosact.RestartSilentMachineInput{
		Cloud: fixture.UpgradeSpec.Cloud, Role: t.Role, Node: t.Node,
		Machine: cloud.MachineRef{Owner: cloud.Owner{Cluster: fixture.Ref, Group: t.Group}, ID: t.Node.MachineID, Cloud: "i-" + t.Node.MachineID},
	}
}

func TestRestartSilentMachine(t *testing.T) {
	worker, plane := fixture.Workers[0], fixture.Planes[1]
	failure := func(kind fault.Kind) error { return fault.New(kind, "call", "it fails") }
	for name, tc := range map[string]struct {
		of wire.UpgradeTarget
		// answers and hasNode are about the machine, which refuses the worker with refusal. kube and cloud are their systems' errors.
		answers, hasNode, hangs bool
		refusal, kube, cloud    error
		restarted, booted       bool
		want                    fault.Kind
	}{
		"a worker node":                       {of: worker, restarted: true},
		"a control plane":                     {of: plane, restarted: true},
		"it answers by now":                   {of: worker, answers: true, booted: true},
		"a refusal is an answer":              {of: worker, answers: true, refusal: failure(fault.Unauthorized), booted: true},
		"a worker node has a Node":            {of: worker, hasNode: true, booted: true},
		"a control plane has a Node":          {of: plane, hasNode: true, booted: true},
		"etcd was bootstrapped on it":         {of: fixture.Planes[0], booted: true},
		"its probe is interrupted":            {of: worker, hangs: true, want: fault.Unavailable},
		"a worker node without Kubernetes":    {of: worker, kube: failure(fault.Unavailable), want: fault.Unavailable},
		"a control plane without Kubernetes":  {of: plane, kube: failure(fault.Unavailable), restarted: true},
		"the cloud's reply is ambiguous":      {of: worker, cloud: failure(fault.Ambiguous), restarted: true},
		"the request may have taken effect":   {of: worker, cloud: failure(fault.NotYet), restarted: true},
		"the cloud refuses the worker's keys": {of: worker, cloud: failure(fault.Unauthorized), restarted: true, want: fault.Unauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			b, in := newFirstBoots(tc.of), silentMachine(tc.of)
			b.KubeErr, b.reply, b.hangs = tc.kube, tc.cloud, tc.hangs
			if tc.answers {
				b.Nodes[in.Node.Address].Err = tc.refusal
			}
			if tc.hasNode {
				b.ObjectsOf[in.Node.Name] = &live.KubeNode{Name: in.Node.Name}
			}
			out, err := fixture.Act(t, b.talos().RestartSilentMachine, in)
			fixture.WantType(t, err, tc.want)
			var want []cloud.MachineRef
			if tc.restarted {
				want = append(want, in.Machine)
			}
			if diff := cmp.Diff(want, b.restarts); diff != "" || out.Booted != tc.booted {
				t.Errorf("booted: %t; requests (-want +got):\n%s", out.Booted, diff)
			}
		})
	}
}

func TestCloudWithoutRestarts(t *testing.T) {
	b := newFirstBoots(fixture.Workers[0])
	a := b.talos()
	a.Clouds = b.Cluster
	_, err := fixture.Act(t, a.RestartSilentMachine, silentMachine(fixture.Workers[0]))
	fixture.WantType(t, err, fault.Invalid, "the cloud fake cannot restart machines")
}
