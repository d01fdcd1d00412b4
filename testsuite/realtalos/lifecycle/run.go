// Package lifecycle runs a Talos node through its lifecycle with the worker's own activities,
// and checks its responses against those of the real Talos. The same test runs on real Talos
// and on the simulator. So do those with three control planes in a Room.
package lifecycle

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Run brings up a control plane in an Environment, changes its config, restarts it, lets etcd
// lose its quorum and restores it on another machine. It logs the time of each step.
func Run(t *testing.T, env Environment) {
	t.Helper()
	// The network that qemu gives its guests.
	c := newCluster(t, env, TalosVersion, cluster.Network{CIDR: "10.0.2.0/24", AdminCIDRs: []string{"10.0.2.0/24", "127.0.0.0/8"}})
	step := timed(t)
	ask := func(when phase) {
		t.Helper()
		step("questions "+string(when), func() { c.runChecks(when, env.ResponseTimeout()) })
	}
	first, second := c.target("c1"), c.target("c2")

	step("a machine with its config as user data", func() { do(c, c.cloud.EnsureMachine, c.machine("c1")) })
	step("its machine API answers", func() { c.waitAPI(first) })
	ask(waiting)

	step("etcd is bootstrapped", func() {
		do(c, none(c.etcd.BootstrapEtcd), etcdact.BootstrapEtcdInput{Ref: c.ref, Node: first.Node})
	})
	step("its member votes", func() {
		c.WaitVoters("c1")
	})
	ask(running)
	step("its hardware is read", func() { c.readHardware(env) })

	step("another config, without a reboot", func() { c.reconfigure() })
	objects, _ := env.(Objects)
	var revision uint64
	if objects != nil {
		step("an object in etcd", func() {
			if err := objects.Write(t.Context(), c, object); err != nil {
				t.Fatal(err)
			}
			revision = c.readObject(objects)
		})
	}
	var snapshot wire.SnapshotResult
	step("a snapshot of etcd", func() {
		if snapshot = do(c, c.snapshots.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: c.work("c1"), Name: "before"}); snapshot.Bytes == 0 {
			t.Error("the snapshot is empty")
		}
	})
	step("the snapshot is complete and of this cluster", func() {
		if found := do(c, c.restores.CheckSnapshot, backup.CheckSnapshotInput{Ref: c.ref, Snapshot: snapshot}); found.Keys == 0 || len(found.Members) == 0 {
			t.Errorf("found %+v", found)
		}
	})

	step("a reboot, after which etcd votes again", func() { c.reboot() })
	ask(rebooted)

	step("etcd loses its quorum", func() {
		if err := env.LoseQuorum(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	})
	ask(leaderless)

	step("another machine in its place", func() { do(c, c.cloud.EnsureMachine, c.machine("c2")) })
	step("its machine API answers", func() { c.waitAPI(second) })
	step("etcd is restored from the snapshot", func() {
		do(c, none(c.restores.RestoreEtcd), backup.RestoreEtcdInput{NodeWorkInput: c.work("c2"), Snapshot: snapshot, Replaces: "c1"})
	})
	step("its member votes", func() {
		c.WaitVoters("c2")
	})
	if objects != nil {
		step("the object is back, and no client misses a change", func() {
			if now := c.readObject(objects); now <= revision {
				t.Errorf("etcd has revision %d, and had %d before", now, revision)
			}
		})
	}
}

// timed returns a function that runs a step, and logs when it has ended and how long it took.
func timed(t *testing.T) func(what string, work func()) {
	begun := time.Now()
	return func(what string, work func()) {
		t.Helper()
		start := time.Now()
		work()
		t.Logf("%6.1fs %6.1fs  %s", time.Since(begun).Seconds(), time.Since(start).Seconds(), what)
	}
}

// object is the key of an object in etcd.
const object = "/registry/test"

// readObject returns the revision of etcd, which must have the object.
func (c *Cluster) readObject(objects Objects) uint64 {
	c.t.Helper()
	found, revision, err := objects.Read(c.t.Context(), c, object)
	if err != nil || !found || revision == 0 {
		c.t.Errorf("the object in etcd: found %v at revision %d, %v", found, revision, err)
	}
	return revision
}

func (c *Cluster) waitAPI(at wire.UpgradeTarget) {
	c.t.Helper()
	p := do(c, c.talos.WaitMachineAPI, activities.WaitMachineAPIInput{Ref: c.ref, Group: cluster.ControlPlaneGroup, Role: at.Role, Node: at.Node})
	if p.Version != TalosVersion {
		c.t.Errorf("it runs %s, not %s", p.Version, TalosVersion)
	}
}

// reconfigure gives the node the components of the next Kubernetes.
func (c *Cluster) reconfigure() {
	c.t.Helper()
	rec, _, err := c.keep.Record(c.t.Context(), c.ref.Name)
	if err != nil {
		c.t.Fatal(err)
	}
	to := plan.Versions{Talos: TalosVersion, Schematic: rec.Pinned.Schematic, Kubernetes: nextKubernetes}
	leg := do(c, c.changes.FreezeLeg, versionact.PinStageInput{Ref: c.ref, Spec: rec.Spec, To: to})
	for again := range 2 {
		got := do(c, c.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: c.work("c1"), Stage: &leg})
		if got.Staged || got.Changed != (again == 0) {
			c.t.Errorf("the config is applied as %+v", got)
		}
	}
	do(c, c.records.CommitLeg, activities.CommitStageInput{Ref: c.ref, From: "first", Spec: leg.Spec, SpecDigest: leg.SpecDigest, Pinned: leg.Pinned})
}

// reboot returns when the node has booted anew and etcd has a leader.
func (c *Cluster) reboot() {
	c.t.Helper()
	at := c.target("c1")
	read := func() upgradeplan.UpgradeNode {
		c.t.Helper()
		return do(c, c.talos.ObserveNodes, talosact.ObserveNodesInput{Ref: c.ref, Nodes: []wire.UpgradeTarget{at}}).Nodes[0]
	}
	before := read()
	if before.BootID == "" || before.ConfigSHA256 != before.WantSHA256 {
		c.t.Fatalf("before the reboot it is %+v", before)
	}
	do(c, none(c.talos.RebootNode), talosact.RebootInput{NodeWorkInput: c.work("c1"), BootID: before.BootID, Mode: live.RebootPowerCycle})
	var after upgradeplan.UpgradeNode
	for begun := c.env.Elapsed(); after.BootID == "" || after.BootID == before.BootID; after = read() {
		if c.env.Elapsed()-begun > c.env.StepTimeout() {
			c.t.Fatalf("it does not boot anew: %+v", after)
		}
		time.Sleep(c.env.PollInterval())
	}
	if after.ConfigSHA256 != before.ConfigSHA256 {
		c.t.Errorf("it has lost its config: %+v", after)
	}
	c.WaitVoters("c1")
}
