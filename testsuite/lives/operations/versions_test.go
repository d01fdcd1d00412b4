package operations

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// These upgrades begin with what earlier ones and people have left. The world sees to it that no version goes down.

func TestSkippedNodeCatchesUp(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.World.SetTalos("v1.12.8")
		o.upgrade(newestTalos, newerKubernetes, strategy{Approve: upgradeplan.ApproveStage})
		o.asked("Talos")
		o.skip(o.nodes[0])
		for range 3 {
			o.approve("")
		}
		o.ends("done: ", "skipped: ")

		o.hook("CommitLeg", edited(func(r *cluster.Record) {
			o.equal(r.Pinned.TalosVersion+r.Pinned.KubernetesVersion, newestTalos+newerKubernetes)
		}))
		o.upgrade("", "", strategy{})
		o.ends("done: ", "1 node was upgraded")
		m := o.machine(o.nodes[0])
		o.equal([]string{m.Talos, m.Kubelet}, []string{newestTalos, newerKubernetes})
	})
}

// An older release has upgraded the API server without a word in the record, which learns of it before anything changes.
func TestAPIServerIsAheadOfTheRecord(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.upgradeAPIServer()
		o.ChangeRecord(func(r *cluster.Record) { r.VersionsAhead = cluster.Components{} })

		o.upgrade(newerTalos, newerKubernetes, strategy{Approve: upgradeplan.ApproveStage})
		o.asked("")
		o.equal(o.Record().VersionsAhead, cluster.Components{APIServer: newerKubernetes})
		o.cancelled()
		o.upgrade(newerTalos, newerKubernetes, strategy{})
		o.ends("2 nodes were upgraded")
	})
}

// The nodes get a newer Talos by hand, after the plan and before their turn.
func TestUpgradeLeavesANewerTalos(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.once("LeaseMember", before(func() { o.World.SetTalos(newestTalos) }))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked(newestTalos)
		o.cancelled()
		o.equal(o.got(world.Installed, world.Rebooted), []string{})

		// The record follows them without a stage, and the groups get the image.
		o.upgrade(newestTalos, "", strategy{})
		o.ends("done: ")
		o.scale(2)
		o.equal(o.Machines(workers)[1].Talos, newestTalos)
	})
}

// recordTalos records a newer one that no node gets.
func (o *operator) recordTalos() {
	o.once("LeaseMember", givesUp(fault.Invalid, "not now"))
	o.upgrade(newerTalos, "", strategy{})
	o.blocked("not now")
	o.cancelled()
	o.mark()
}

// The nodes have the recorded Talos by the time that the stage which gives it up is approved.
func TestTalosThatGotUsedIsNotGivenUp(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.recordTalos()
		o.World.SetTalos("v1.13.0")
		o.upgrade(talos, "", strategy{Approve: upgradeplan.ApproveStage})
		o.asked("Talos")
		o.World.SetTalos(newerTalos)
		o.approve("Talos")
		o.blocked()
		o.cancelled()
		o.equal(o.Record().Pinned.TalosVersion, newerTalos)
	})
}

// No control plane is made of a recorded Talos that is being given up, or older than the others run.
func TestControlPlanesWaitForTheRightTalos(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		refused := func(version string) {
			o.spec.Talos.Version = version
			for _, cp := range []cluster.ControlPlane{{Replicas: 3, Flavor: "flex-4-2"}, {Replicas: 1, Flavor: larger}} {
				o.spec.ControlPlane = cp
				o.apply(api.ApplyInput{})
				o.ends("Unsafe: ", "ichor upgrade demo --talos "+version)
			}
			o.wantUntouched()
		}
		o.recordTalos()
		refused(talos)
		o.World.SetTalos(newestTalos)
		refused(newestTalos)
	})
}

// The remedy of that refusal records the version first, and then finishes what a cancelled change has left.
func TestLeftControlPlanesFollowTheRecord(t *testing.T) {
	for name, leave := range map[string]func(*cluster.ControlPlane){
		"missing ones":      func(cp *cluster.ControlPlane) { cp.Replicas = 3 },
		"of another flavor": func(cp *cluster.ControlPlane) { cp.Flavor = larger },
	} {
		t.Run(name, func(t *testing.T) {
			on(t, 1, 0, func(o *operator) {
				leave(&o.spec.ControlPlane)
				o.stopAt("JoinControlPlane", func() { o.apply(api.ApplyInput{}) })
				o.ChangeRecord(func(r *cluster.Record) { leave(&r.Spec.ControlPlane) })
				o.World.SetTalos(newerTalos)
				o.mark()
				o.upgrade(newerTalos, "", strategy{})
				o.ends("done: ")
				o.wantOrder("CommitLeg", "JoinControlPlane")
				o.wantPlanes(o.spec.ControlPlane.Replicas)
				o.equal(o.got(world.Installed), []string{})
			})
		})
	}
}

// The pre-flight refuses every stage with two members of etcd, so the third one does not wait for the record.
func TestThirdControlPlaneDoesNotWaitForAStage(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.ControlPlane.Replicas = 3
		o.apply(api.ApplyInput{})
		o.until("a second one exists", func() bool { return len(o.names(planes)) == 2 })
		o.stopAt("JoinControlPlane", func() {})
		o.ChangeRecord(func(r *cluster.Record) { r.Spec.ControlPlane.Replicas = 3 })
		o.World.SetTalos(newerTalos)
		o.mark()
		o.upgrade(newestTalos, "", strategy{})
		o.ends("done: ")
		o.wantOrder("JoinControlPlane", "CommitLeg")
		o.wantPlanes(3)
	})
}

// A group without nodes that gets extensions of its own can grow afterwards.
func TestEmptyGroupGetsItsImage(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.NodeGroups[0].Extensions = []string{"siderolabs/zfs"}
		o.applied()
		o.scale(1)
		o.want(o.Machines(workers)[0].Schematic != o.machine(o.plane).Schematic, "it lacks the extension")
	})
}

// An upgrade that was stopped after its last node leaves the former image. The next one has no stage, and releases it.
func TestLeftImageIsReleased(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		resources := len(o.World.Resources())
		o.once("WaitGates", givesUp(fault.NotYet, "not now"))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked("not now")
		o.cancelled()
		for _, planOnly := range []bool{true, false} {
			o.equal(len(o.World.Resources()), resources+1)
			o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", PlanOnly: planOnly})
			o.ends("done: ")
		}
		o.equal(len(o.World.Resources()), resources)
	})
}
