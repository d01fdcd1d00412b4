package operations

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// backUp returns the input that restores the cluster as it is now.
func (o *operator) backUp() api.RestoreInput {
	out, err := rig.Run[api.BackupResult](o.Rig, cluster.SnapshotID("demo"), api.TypeBackupCluster, api.BackupInput{Cluster: "demo"})
	o.Must(err)
	return api.RestoreInput{Cluster: "demo", Snapshot: wire.SnapshotResult{Key: out.Backup.Key, SHA256: out.Backup.SHA256}}
}

// A restore is refused while etcd has a quorum, and a replacement when it has none. After a failure in any step the same request continues
// with the machines that were created. The old ones are kept until the new ones vote, and etcd is restored on one machine only.
func TestRestoreContinues(t *testing.T) {
	on(t, 3, 1, func(o *operator) {
		in, old := o.backUp(), o.names(planes)
		o.scale(2) // the snapshot lacks this node
		late := o.Machines(workers)[1].Name
		o.mark()
		o.start(api.TypeRestoreCluster, in)
		o.ends("Unsafe: ", "Etcd works")
		o.World.SwitchOff(old[0])
		o.World.SwitchOff(old[1])
		time.Sleep(time.Minute)
		o.replace(old[2])
		o.ends("Unsafe: ", "ichor restore demo")
		o.wantTimes("CordonNode", 0)
		o.wantUntouched()

		o.start(api.TypeRestoreCluster, api.RestoreInput{Cluster: "demo"})
		o.ends("Invalid: ", "snapshot.key: is required")
		for _, step := range []string{
			"ReplaceMember", "StopControlPlanes", "SyncEndpoint", "WaitMachineAPI", "RestoreEtcd", "WaitKubernetesAPI", "WaitEtcdGate", "DeleteNode",
		} {
			o.hook(step, givesUp(fault.Invalid, "not now"))
			o.start(api.TypeRestoreCluster, in)
			said := o.ends("Invalid: ", "not now")
			if o.heal(); step != "ReplaceMember" && step != "DeleteNode" {
				o.wantTexts(said, append(old, "are turned off and kept with their disks")...)
				o.equal(o.got(world.Deleted), []string{})
			}
		}
		o.once("RestoreEtcd", before(func() { o.want(o.Record().Survivors.Has(late), "the worker nodes are not protected") }))
		o.start(api.TypeRestoreCluster, in)
		o.ends("done: ", "is restored")
		o.wantPlanes(3)
		o.equal(slices.Sorted(slices.Values(o.got(world.Deleted))), old)
		o.equal([]int{len(o.got(world.Created)), len(o.got(world.Restored))}, []int{3, 1})
		o.equal(o.Record().BootstrapMachine, o.machine(o.got(world.Restored)[0]).ID)
		o.want(o.machine(late).Ready, "%s has not joined again", late)

		o.ChangeRecord(func(r *cluster.Record) { r.ControlPlanes = nil })
		o.start(api.TypeRestoreCluster, in)
		o.ends("Unsafe: ", "names no control planes")
	})
}

// upgradeAPIServer leaves an upgrade of Kubernetes unfinished.
func (o *operator) upgradeAPIServer() {
	reached, release := o.hold("WaitComponent kube-apiserver")
	o.spec.Kubernetes.Version = newerKubernetes
	o.apply(api.ApplyInput{})
	o.until("the API server is upgraded", reached)
	o.cancel()
	release()
	o.ends("canceled: ")
}

// The snapshot is older than the spec, and than an unfinished upgrade. What cannot be applied is left to the next change.
func TestRestoreAppliesTheSpec(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		in := o.backUp()
		restore := func(texts ...string) {
			o.World.Vanish(o.names(planes)[0])
			o.start(api.TypeRestoreCluster, in)
			o.ends(append(texts, "done: ")...)
		}
		o.scale(1)
		withObjects(o.spec, "first")
		o.applied()
		time.Sleep(time.Hour) // a backup may be that much newer than its name
		o.upgradeAPIServer()

		o.mark()
		o.hook("ObserveNodes", edited(func(out *talosact.ObserveNodesResult) {
			if len(o.got(world.Rebooted)) == 0 { // a kubelet registers only when it starts
				out.Missing = o.nodes
			}
		}))
		restore()
		o.equal(o.Machines(planes)[0].APIServer, kubernetes)
		o.equal(o.got(world.Rebooted), o.nodes)
		o.wantOrder("DeleteLostNodes", "SyncBootstrapManifests", "RestoreNodes", "SetKubeSecrets", "InstallAddons", "ApplyUpgradeManifests")
		o.equal(o.edition("cni"), "first")
		o.equal(o.Record().Pending, cluster.WorkList{})

		o.mark()
		o.hook("SyncBootstrapManifests", edited(func(out *wire.SyncBootstrapResult) { out.Reason = "no control plane has the config" }))
		o.hook("InstallAddons", givesUp(fault.NotYet, "no kind Widget"))
		o.hook("ApplyUpgradeManifests", givesUp(fault.NotYet, "no kind Widget"))
		restore("no control plane has the config", "no kind Widget", "ichor apply")
		o.wantTexts(fmt.Sprint(o.Record().Pending), fmt.Sprint(cluster.Work{Kind: cluster.WorkBootstrap}), "shop", "cni")
	})
}
