package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The pool has no spare machine, and one control plane is lost for good.
func TestRestoreOnAPool(t *testing.T) {
	all := boxes(5)
	onPool(t, poolCluster{planes: 3, workers: 1}, all, func(p *pool) {
		const restore = "restore " + demo + " --snapshot latest --unreachable-is-lost --yes"
		p.entry("node5").Flavor = "small"
		bought := p.spec.Machines
		p.spec.Machines = bought[:4]
		p.does(applyFile)
		p.does("rotate " + demo + " talos-ca --yes")
		p.does("backup " + demo)

		p.world.Vanish("node1")
		p.world.BootISO("node2", olderTalos, nil)
		since := len(p.world.Events())
		p.says(false, restore, "are reset first", "no control plane is reset", "needs 3 free machines", "node1: it does not answer")
		p.wantEvents(since, world.Deleted, 0)
		p.spec.Machines = slices.Clone(bought)
		p.entry("node4").MAC = newMAC
		p.says(false, restore+" -f -", "changes the mac of node4")
		p.spec.Machines = bought[1:] // without the dead one
		p.does(restore + " -f -")
		p.says(false, restore, "Etcd works")
		p.wantServing(planes, "node2", "node3", "node5")
		p.wantServing(workers, "node4")
		p.wantConfigs(1, 2, 2, 1, 1)
		p.does(applyFile)
		p.does("status " + demo + " --drift")
	})
}

// A restore is cancelled when etcd is back on machines that have the names and addresses of the old ones.
func TestRestoreOnAPoolIsRepeated(t *testing.T) {
	onPool(t, poolCluster{planes: 3}, boxes(3), func(p *pool) {
		const restore = "restore " + demo + " --snapshot latest --unreachable-is-lost --yes"
		p.does(applyFile)
		p.does("backup " + demo)
		p.world.BootISO("node1", olderTalos, nil)
		p.world.BootISO("node2", olderTalos, nil)
		old := p.record().BootstrapMachine
		p.does(restore + " --detach")
		for end := time.Now().Add(time.Hour); p.record().BootstrapMachine == old || !p.world.Quorum(demo); time.Sleep(time.Second) {
			if time.Now().After(end) {
				p.t.Fatal("etcd is not back")
			}
		}
		p.does("cancel " + demo)
		p.does(restore)
		p.wantServing(planes, "node1", "node2", "node3")
		p.wantConfigs(2, 2, 2)
	})
}

// Temporal and the store are lost, too. Only the backups know that the worker node is the cluster's.
func TestRecoveryOnAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(3), func(p *pool) {
		const recovery = "recover " + demo + " --yes"
		p.entry("node3").Flavor = "small"
		bought := p.spec.Machines
		p.spec.Machines = bought[:2]
		p.does(applyFile)
		p.does("backup " + demo)

		p.world.Vanish("node1")
		p.world.LoseStore()
		p.loseTemporal()
		p.says(false, recovery, "node1", "--unreachable-is-lost") // silence is no proof
		p.world.MendBox("node1", olderTalos)
		p.spec.Machines = bought
		p.entry("node1").Flavor = "other"
		p.does(recovery + " -f -")
		p.wantServing(planes, "node3")
		p.wantServing(workers, "node2")
		p.wantConfigs(1, 1, 1)
		p.does("delete " + demo + " --yes")
		p.wantFree("node1", "node2", "node3")
	})
}

// The other stories rely on the world to notice a write to the wrong disk or machine.
func TestWorldSeesWrongWrites(t *testing.T) {
	all := boxes(3)
	all[2].Disks[0].Data = "xfs"
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, poolCluster{planes: 1, workers: 1}, all)
		p.does(applyFile)
		ctx, talos, worker := t.Context(), p.world.Talos(), p.machines(workers)[0]
		bundle, err := p.world.Observed().GetObject(ctx, p.record().Pinned.Bundle)
		p.must(err)
		config := secrets.NewValue([]byte(worker.Config))
		p.must(talos.Configure(ctx, all[2].Address, p.world.Box("node3").Fingerprint, config))
		p.must(talos.Apply(ctx, bundle, all[0].Address, config, true))
		h, err := talos.Hardware(ctx, bundle, worker.Public)
		p.must(err)
		p.must(talos.Reset(ctx, bundle, worker.Public, h.BootID))
		p.wantEvents(0, world.Deleted, 1)
		p.wantTexts("the broken promises", strings.Join(p.world.Violations(), "\n"),
			"node3: it gets a config that no claim announces", "node3: it gets the config of node2", "node3: its config names none of its disks",
			"node3: Talos overwrites the xfs", "node1: it gets the config of node2", "node2: it is reset, although no group has given it back")
	})
}
