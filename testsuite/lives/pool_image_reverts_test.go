package lives

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPoolRevertsAnInstaller(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(2), func(p *pool) {
		plain := factoryImage("metal", cluster.PlainSchematic, olderTalos)
		p.entry("node1").Installer = boardInstaller
		p.does(applyFile)
		p.entry("node2").Installer = boardInstaller
		p.does(applyFile)
		p.entry("node1").Installer, p.entry("node2").Installer = "", ""
		// Only node2 has ever booted the Image Factory's.
		p.rebootsOnly(func() {
			p.says(false, applyFile, "1 problem", string(remedy.SetInPool("node1", "installer", boardInstaller)))
		})
		p.entry("node1").Installer = boardInstaller
		p.rebootsOnly(func() { p.does(applyFile) }, "node2")
		p.wantInstallers(boardInstaller+":"+olderTalos, plain)
		p.does(checkDrift)
	})
}

func TestPoolRevertsASchematicThatDoesNotBoot(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 2}, boxes(3), func(p *pool) {
		plain, gpu := factoryImage("metal", cluster.PlainSchematic, olderTalos), p.schematic("zfs")
		p.does(applyFile)
		p.entry("node2").Schematic, p.entry("node3").Schematic = gpu, gpu
		p.world.FallBack("node3")
		p.says(false, applyFile, "booted the old slot")
		p.entry("node2").Schematic, p.entry("node3").Schematic = "", ""
		p.rebootsOnly(func() { p.does(applyFile) }, "node2")
		p.wantInstallers(plain, plain, plain)
		p.does(checkDrift)
	})
}

func TestPoolRestoresAtAFixedAddressWithAnInstaller(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		p.spec.Network, p.entry("node1").StaticAddress = labNetwork(), "10.0.0.51"
		p.does(applyFile)
		p.does("backup " + demo)
		p.world.PowerBox("node1", false)
		spare := boxes(2)[1]
		p.world.AddBox(spare)
		p.spec.Machines = append(p.spec.Machines, cluster.PoolMachine{
			Name: spare.Name, Address: spare.Address, StaticAddress: "10.0.0.52", MAC: spare.MAC, Flavor: "small", Installer: boardInstaller,
		})
		p.does("restore " + demo + " --snapshot latest --unreachable-is-lost --yes -f -")
		p.wantNode("node2", "10.0.0.52", boardInstaller)
	})
}

func TestUpgradeOnAPoolIsWithdrawn(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		p.does(applyFile)
		p.world.FallBack("node1")
		p.cluster.talos = newerTalos
		p.does(applyFile + " --detach")
		p.until("the upgrade is blocked", func() bool { return p.progress().Blocked != "" })
		p.does("cancel " + demo)
		p.cluster.talos = olderTalos
		p.does(applyFile, "withdraws the unfinished upgrade")
		p.wantHealthy(planes, "node1")

		p.cluster.talos = newerTalos
		p.does(applyFile)
		p.cluster.talos = olderTalos
		p.says(false, "plan -f -", "never downgraded")
		if left := p.record().Former.Images; len(left) > 0 {
			p.t.Errorf("the finished upgrade has left %v", left)
		}
	})
}
