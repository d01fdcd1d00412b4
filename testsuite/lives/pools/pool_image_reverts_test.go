package pools

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestPoolRevertsAnInstaller(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(2), func(p *lives.Pool) {
		plain := factoryImage("metal", cluster.PlainSchematic, lives.OlderTalos)
		p.Entry("node1").Installer = boardInstaller
		p.Does(lives.ApplyFile)
		p.Entry("node2").Installer = boardInstaller
		p.Does(lives.ApplyFile)
		p.Entry("node1").Installer, p.Entry("node2").Installer = "", ""
		// Only node2 has ever booted the Image Factory's.
		rebootsOnly(p, func() {
			p.Says(false, lives.ApplyFile, "1 problem", string(remedy.SetInPool("node1", "installer", boardInstaller)))
		})
		p.Entry("node1").Installer = boardInstaller
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node2")
		wantInstallers(p, boardInstaller+":"+lives.OlderTalos, plain)
		p.Does(checkDrift)
	})
}

func TestPoolRevertsASchematicThatDoesNotBoot(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 2}, lives.Boxes(3), func(p *lives.Pool) {
		plain, gpu := factoryImage("metal", cluster.PlainSchematic, lives.OlderTalos), schematic(p, "zfs")
		p.Does(lives.ApplyFile)
		p.Entry("node2").Schematic, p.Entry("node3").Schematic = gpu, gpu
		p.World.FallBack("node3")
		p.Says(false, lives.ApplyFile, "booted the old slot")
		p.Entry("node2").Schematic, p.Entry("node3").Schematic = "", ""
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node2")
		wantInstallers(p, plain, plain, plain)
		p.Does(checkDrift)
	})
}

func TestPoolRestoresAtAFixedAddressWithAnInstaller(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		p.Spec.Network, p.Entry("node1").StaticAddress = labNetwork(), "10.0.0.51"
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.PowerBox("node1", false)
		spare := lives.Boxes(2)[1]
		p.World.AddBox(spare)
		p.Spec.Machines = append(p.Spec.Machines, cluster.PoolMachine{
			Name: spare.Name, Address: spare.Address, StaticAddress: "10.0.0.52", MAC: spare.MAC, Flavor: "small", Installer: boardInstaller,
		})
		p.Does("restore " + lives.Demo + " --snapshot latest --unreachable-is-lost --yes -f -")
		wantNode(p, "node2", "10.0.0.52", boardInstaller)
	})
}

func TestUpgradeOnAPoolIsWithdrawn(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.World.FallBack("node1")
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile + " --detach")
		p.Until("the upgrade is blocked", func() bool { return p.Progress().Blocked != "" })
		p.Does("cancel " + lives.Demo)
		p.Cluster.Talos = lives.OlderTalos
		p.Does(lives.ApplyFile, "withdraws the unfinished upgrade")
		wantHealthy(p, lives.Planes, "node1")

		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile)
		p.Cluster.Talos = lives.OlderTalos
		p.Says(false, "plan -f -", "never downgraded")
		if left := p.Record().Former.Images; len(left) > 0 {
			p.T.Errorf("the finished upgrade has left %v", left)
		}
	})
}

// Talos does not report its installer, so only the schematic or the tag of the former system shows that the new one has not started.
func TestFallbackFromACustomInstaller(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(2), func(p *lives.Pool) {
		plain, board := factoryImage("metal", cluster.PlainSchematic, lives.OlderTalos), p.Entry("node2")
		p.Does(lives.ApplyFile)
		for _, kernel := range []string{"-k7.1.9", "-k7.2.0"} {
			board.Installer = boardInstaller + ":" + lives.OlderTalos + kernel
			p.World.FallBack("node2")
			p.Says(false, lives.ApplyFile, "booted the old slot")
			p.Says(false, checkDrift, "node2", "instead of the image that the pool gives it")
			p.Does("resume " + lives.Demo)
			p.Until("the upgrade ends", p.Idle)
			wantInstallers(p, plain, board.Installer)
		}
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) })

		p.Say("A machine that is taken with an installed Talos joins only with its own.")
		p.Does("delete " + lives.Demo + " --yes")
		board = p.Entry("node1")
		board.Installer = boardInstaller + ":" + lives.OlderTalos + "-k7.1.9"
		p.Does(lives.ApplyFile + " --detach")
		p.Soon("node1 has got its config", func() bool { return p.World.Box("node1").Configs > 1 })
		p.World.FallBack("node1")
		p.Soon("node1 has fallen back", func() bool { return strings.Contains(p.Claim("node1").Note, "has booted its earlier Talos again") })
		p.Until("the creation ends", p.Idle)
		wantInstallers(p, board.Installer, p.Entry("node2").Installer)
	})
}
