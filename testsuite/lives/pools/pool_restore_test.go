package pools

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The pool has no spare machine, and one control plane is lost for good.
func TestRestoreOnAPool(t *testing.T) {
	all := lives.Boxes(5)
	lives.OnPool(t, lives.PoolCluster{Planes: 3, Workers: 1}, all, func(p *lives.Pool) {
		const restore = "restore " + lives.Demo + " --snapshot latest --unreachable-is-lost --yes"
		p.Entry("node5").Flavor = "small"
		bought := p.Spec.Machines
		p.Spec.Machines = bought[:4]
		p.Does(lives.ApplyFile)
		p.Does("rotate " + lives.Demo + " talos-ca --yes")
		p.Does("backup " + lives.Demo)

		p.World.Vanish("node1")
		p.World.BootISO("node2", lives.OlderTalos, nil)
		since := len(p.World.Events())
		p.Says(false, restore, "are reset first", "no control plane is reset", "needs 3 free machines", "node1: it does not answer")
		p.WantEvents(since, world.Deleted, 0)
		p.Spec.Machines = slices.Clone(bought)
		p.Entry("node4").MAC = newMAC
		p.Says(false, restore+" -f -", "changes the mac of node4")
		p.Spec.Machines = bought[1:] // without the dead one
		p.Does(restore + " -f -")
		p.Says(false, restore, "Etcd works")
		p.WantServing(lives.Planes, "node2", "node3", "node5")
		p.WantServing(lives.Workers, "node4")
		wantConfigs(p, 1, 2, 2, 1, 1)
		p.Does(lives.ApplyFile)
		p.Does("status " + lives.Demo + " --drift")
	})
}

// A restore is cancelled when etcd is back on machines that have the names and addresses of the old ones.
func TestRestoreOnAPoolIsRepeated(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3}, lives.Boxes(3), func(p *lives.Pool) {
		const restore = "restore " + lives.Demo + " --snapshot latest --unreachable-is-lost --yes"
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.BootISO("node1", lives.OlderTalos, nil)
		p.World.BootISO("node2", lives.OlderTalos, nil)
		old := p.Record().BootstrapMachine
		p.Does(restore + " --detach")
		for end := time.Now().Add(time.Hour); p.Record().BootstrapMachine == old || !p.World.Quorum(lives.Demo); time.Sleep(time.Second) {
			if time.Now().After(end) {
				p.T.Fatal("etcd is not back")
			}
		}
		p.Does("cancel " + lives.Demo)
		p.Does(restore)
		p.WantServing(lives.Planes, "node1", "node2", "node3")
		wantConfigs(p, 2, 2, 2)
	})
}

// Temporal and the store are lost, too. Only the backups know that the worker node is the cluster's.
func TestRecoveryOnAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(3), func(p *lives.Pool) {
		const recovery = "recover " + lives.Demo + " --yes"
		p.Entry("node3").Flavor = "small"
		bought := p.Spec.Machines
		p.Spec.Machines = bought[:2]
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)

		p.World.Vanish("node1")
		p.World.LoseStore()
		p.LoseTemporal()
		p.Says(false, recovery, "node1", "--unreachable-is-lost") // silence is no proof
		p.World.MendBox("node1", lives.OlderTalos)
		p.Spec.Machines = bought
		p.Entry("node1").Flavor = "other"
		p.Does(recovery + " -f -")
		p.WantServing(lives.Planes, "node3")
		p.WantServing(lives.Workers, "node2")
		wantConfigs(p, 1, 1, 1)
		p.Does("delete " + lives.Demo + " --yes")
		wantFree(p, "node1", "node2", "node3")
	})
}

// The other stories rely on the world to notice a write to the wrong disk or machine.
func TestWorldSeesWrongWrites(t *testing.T) {
	all := lives.Boxes(3)
	all[2].Disks[0].Data = "xfs"
	synctest.Test(t, func(t *testing.T) {
		p := lives.NewPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, all)
		p.Does(lives.ApplyFile)
		ctx, talos, worker := t.Context(), p.World.Talos(), p.Machines(lives.Workers)[0]
		bundle, err := p.World.Observed().GetObject(ctx, p.Record().Pinned.Bundle)
		p.Must(err)
		config := secrets.NewValue([]byte(worker.Config))
		p.Must(talos.Configure(ctx, all[2].Address, p.World.Box("node3").Fingerprint, config))
		p.Must(talos.Apply(ctx, bundle, all[0].Address, config, true))
		h, err := talos.Hardware(ctx, bundle, worker.Public)
		p.Must(err)
		p.Must(talos.Reset(ctx, bundle, worker.Public, h.BootID))
		p.WantEvents(0, world.Deleted, 1)
		p.WantTexts("the broken promises", strings.Join(p.World.Violations(), "\n"),
			"node3: it gets a config that no claim announces", "node3: it gets the config of node2", "node3: its config names none of its disks",
			"node3: Talos overwrites the xfs", "node1: it gets the config of node2", "node2: it is reset, although no group has given it back")
	})
}

// The only control plane is dead, and the store and Temporal are lost.
func TestRestoreThatRecoverAdvisesWorks(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(3), func(p *lives.Pool) {
		p.Entry("node3").Flavor = "small"
		bought := p.Spec.Machines
		p.Spec.Machines = bought[:2]
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.PowerBox("node1", false)
		time.Sleep(10 * time.Minute)
		p.World.LoseStore()
		p.LoseTemporal()
		p.Spec.Machines = bought
		p.Says(false, "recover demo --yes -f -", "ichor restore demo", "--unreachable-is-lost")
		p.Does("restore demo --snapshot latest --unreachable-is-lost -f - --yes")
	})
}
