package lifecycle

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ReplaceMembers loses the leader of three control planes and replaces it, and then replaces the next leader while it works.
func ReplaceMembers(t *testing.T, room Room, version string) {
	t.Helper()
	p := form(t, room, version)

	lost := p.waitVoters()
	p.step("the leader "+lost.Node.Name+" is lost, and the others go on", func() {
		p.site.guests[lost.Node.Name].Destroy()
		do(p.Cluster, p.etcd.WaitEtcdGate, p.without(lost))
	})
	p.step("it is removed from etcd", func() { p.remove(lost) })
	p.step("a new machine votes", p.join)

	leaving := p.waitVoters()
	p.step("the leader "+leaving.Node.Name+" hands over", func() { p.relieve(leaving) })
	p.step("it leaves etcd, and its machine is deleted", func() {
		p.remove(leaving)
		p.site.guests[leaving.Node.Name].Destroy()
	})
	p.step("a new machine votes", p.join)

	p.timed("each member has each confirmed write", p.client.verify)
}

func (p *planes) remove(at wire.UpgradeTarget) {
	p.t.Helper()
	do(p.Cluster, none(p.etcd.RemoveEtcdMember), etcdact.RemoveEtcdMemberInput{Ref: p.ref, Nodes: p.nodes, Name: at.Node.Name})
	p.nodes = slices.DeleteFunc(slices.Clone(p.nodes), func(other wire.UpgradeTarget) bool { return other.Node.Name == at.Node.Name })
	p.client.use(p.addresses())
}

func (p *planes) join() {
	p.t.Helper()
	p.add(1)
	p.waitVoters()
	p.client.use(p.addresses())
}

// UpgradeMembers takes three control planes from a Talos with etcd 3.6 to one with etcd 3.7. The first is rolled back once, and
// the installation of the second loses its caller.
func UpgradeMembers(t *testing.T, room Room, from, to string) {
	t.Helper()
	p := form(t, room, from)

	leader := p.waitVoters()
	followers := slices.DeleteFunc(slices.Clone(p.nodes), func(at wire.UpgradeTarget) bool { return at.Node.Name == leader.Node.Name })
	first, second := followers[0], followers[1]
	p.step(first.Node.Name+" is upgraded to "+to, func() { p.upgrade(first, to, false) })
	p.step("it is rolled back", func() { p.rollBack(first, from) })
	p.step("it is upgraded again", func() { p.upgrade(first, to, false) })
	p.step(second.Node.Name+" is upgraded, though the first attempt ends during the installation", func() { p.upgrade(second, to, true) })
	p.step("the data still has version 3.6", func() { p.wantStorage("3.6") })
	p.step(leader.Node.Name+" is upgraded", func() { p.upgrade(leader, to, false) })
	p.step("the data has version 3.7", func() { p.wantStorage("3.7") })
	p.step("a rollback is refused", func() {
		if _, err := attempt(p.Cluster, p.etcd.WaitEtcdGate, p.backwards(first)); !fault.Is(err, fault.Unsafe) {
			t.Errorf("got %v, want %s", err, fault.Unsafe)
		}
	})

	p.timed("each member has each confirmed write", p.client.verify)
}

func (p *planes) workOn(at wire.UpgradeTarget) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: p.ref, Target: at, Holder: "test"}
}

// booted returns a node once it is ready with a version of Talos, in another boot than the given one if that is not empty.
func (p *planes) booted(at wire.UpgradeTarget, before, version string) upgradeplan.UpgradeNode {
	p.t.Helper()
	return do(p.Cluster, p.talos.WaitBooted, talosact.WaitBootedInput{NodeWorkInput: p.workOn(at), BootID: before, Want: plan.Versions{Talos: version}})
}

// upgrade has the steps of the workflow UpgradeNode, without the drain.
func (p *planes) upgrade(at wire.UpgradeTarget, version string, interrupted bool) {
	p.t.Helper()
	work, boot := p.workOn(at), p.booted(at, "", "").BootID
	do(p.Cluster, none(p.talos.PullImage), talosact.PullImageInput{NodeWorkInput: work, Image: installerOf(version), Space: live.SystemImage})
	p.relieve(at)
	install := talosact.InstallInput{NodeWorkInput: work, Image: installerOf(version), BootID: boot}
	if interrupted {
		_, err := attempt(p.Cluster, p.installAndDie, install)
		p.t.Logf("the first attempt has ended with: %v", err)
	}
	// A second installation would replace the system to roll back to.
	if found := do(p.Cluster, p.talos.InstallTalos, install); found.Earlier != interrupted {
		p.t.Errorf("%s had an installation already: %t, want %t", at.Node.Name, found.Earlier, interrupted)
	}
	do(p.Cluster, p.etcd.WaitEtcdGate, p.without(at))
	do(p.Cluster, none(p.talos.RebootNode), talosact.RebootInput{NodeWorkInput: work, BootID: boot})
	p.booted(at, boot, version)
	p.waitVoters()
}

// installAndDie is InstallTalos on a worker that is killed at the installer's first line. The node sees its connection end.
func (p *planes) installAndDie(ctx context.Context, in talosact.InstallInput) (live.Installation, error) {
	ctx, die := context.WithCancel(ctx)
	defer die()
	worker := *p.talos
	worker.Machines = dying{Machines: worker.Machines, die: die}
	return worker.InstallTalos(ctx, in)
}

type dying struct {
	activities.Machines
	die func()
}

func (m dying) Install(ctx context.Context, bundle secrets.Value, address, image, bootID string, _ func(string)) (live.Installation, error) {
	return m.Machines.Install(ctx, bundle, address, image, bootID, func(string) { m.die() })
}

// backwards is the input for the checks of etcd before a rollback.
func (p *planes) backwards(at wire.UpgradeTarget) etcdact.EtcdGateInput {
	in := p.without(at)
	in.RollsBack = true
	return in
}

func (p *planes) rollBack(at wire.UpgradeTarget, version string) {
	p.t.Helper()
	boot := p.booted(at, "", "").BootID
	p.relieve(at)
	do(p.Cluster, p.etcd.WaitEtcdGate, p.backwards(at))
	do(p.Cluster, none(p.talos.RollbackNode), talosact.RebootInput{NodeWorkInput: p.workOn(at), BootID: boot})
	p.booted(at, boot, version)
	p.waitVoters()
}

// wantStorage waits until the data of each member has a minor version.
func (p *planes) wantStorage(version string) {
	p.t.Helper()
	for _, at := range p.nodes {
		for begun := time.Now(); ; time.Sleep(p.site.room.Poll) {
			health, err := p.talos.Machines.EtcdHealth(p.t.Context(), p.client.bundle, at.Node.Address)
			if err == nil && strings.HasPrefix(health.Storage, version+".") {
				break
			}
			if time.Since(begun) > 5*etcdTimeout {
				p.t.Fatalf("the data of %s has version %q, want %s: %v", at.Node.Name, health.Storage, version, err)
			}
		}
	}
}
