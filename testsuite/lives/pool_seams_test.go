package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// onEquippedWorker tells a story about node2, which has a fixed address, an image of its own and a volume with data. The pool has no spare.
func onEquippedWorker(t *testing.T, volume string, story func(p *pool, wantBack func(world.VolumeState))) {
	all := boxes(3)
	for i := range all {
		all[i].Disks = append(all[i].Disks, world.Disk{Serial: "DATA-" + strings.TrimPrefix(all[i].Name, "node")})
	}
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(2, userVolume("data", volume))}, all, func(p *pool) {
		for _, b := range all {
			p.entry(b.Name).Disk = cluster.DiskBySerial + b.Disks[0].Serial
		}
		schematic := p.schematic("zfs")
		p.spec.Network, p.entry("node2").StaticAddress, p.entry("node2").Schematic = labNetwork(), "10.0.0.52", schematic
		p.does(applyFile)
		p.world.FillVolumes()
		story(p, func(want world.VolumeState) {
			p.t.Helper()
			p.wantHealthy(workers, "node2", "node3")
			p.wantNode("node2", "10.0.0.52")
			p.wantVolume("node2", dataVolume, want)
			if got := p.running("node2").Installer; got != factoryImage("metal", schematic, olderTalos) {
				p.t.Fatalf("node2 runs %s", got)
			}
		})
	})
}

func (p *pool) replaceWorker(name string) string {
	return "replace " + demo + " " + cluster.MachineName(demo, workers, p.claim(name).Use.MachineID)
}

func (p *pool) newSystemDisk() {
	p.t.Helper()
	p.world.NewSystemDisk("node2", "SYSTEM-2-B", olderTalos)
	p.entry("node2").Disk = "serial:SYSTEM-2-B"
	p.does(applyFile, "is unreachable")
	p.does(p.replaceWorker("node2"))
}

func TestPoolReinstallationKeepsAddressImageAndData(t *testing.T) {
	onEquippedWorker(t, sealedVolume, func(p *pool, wantBack func(world.VolumeState)) {
		p.does(p.replaceWorker("node2"), "reinstalled in place")
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.newSystemDisk()
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
	})
}

func TestPoolReinstallationAsksForLockedVolume(t *testing.T) {
	onEquippedWorker(t, lockedVolume, func(p *pool, wantBack func(world.VolumeState)) {
		p.wantNothingDone(func() { p.says(false, p.replaceWorker("node2"), wouldLose) })
		p.world.AllowLoss("node2", dataVolume)
		advice.Follow(p.t, p.reading(p.replaceWorker("node2"), nil), wouldLose, remedy.AllowLoss(demo, "node2", dataVolume))
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})

		p.newSystemDisk()
		p.wantVolume("node2", dataVolume, world.VolumeState{Encrypted: true})
		p.says(false, "status "+demo+" --drift", "its volume u-data is not usable")
		had := p.cluster
		p.cluster.datastore = fixedWorkers(2, "")
		p.does(applyFile)
		if !p.world.WipeVolume("node2", dataVolume) {
			p.t.Fatal("the volume is in use")
		}
		p.cluster = had
		p.does(applyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolConsentIsRevokedDuringADrain(t *testing.T) {
	onEquippedWorker(t, lockedVolume, func(p *pool, wantBack func(world.VolumeState)) {
		p.does("machines allow-reset demo node2 --lose u-data")
		p.world.Set(world.BudgetBlocks, true)
		p.does(p.replaceWorker("node2") + " --detach")
		p.awaitClosely("node2 is cordoned", func() bool { return p.running("node2").Cordoned })
		p.does("machines allow-reset demo node2 --revoke")
		p.world.Set(world.BudgetBlocks, false)
		p.until("the replacement ends", p.idle)
		p.wantTexts("the failure", p.failure(p.latest()), wouldLose)
		p.wantServing(workers, "node2", "node3")
		p.does(applyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
	})
}

// The machine answers when its group chooses it, is silent at the checks ahead, and answers again at its reset.
func TestPoolNodeAnswersOnlyAtItsReset(t *testing.T) {
	onEquippedWorker(t, lockedVolume, func(p *pool, wantBack func(world.VolumeState)) {
		p.does("machines allow-reset demo node2 --lose u-data")
		p.world.Set(world.BudgetBlocks, true)
		p.does(p.replaceWorker("node2") + " --detach")
		p.awaitClosely("node2 is cordoned", func() bool { return p.running("node2").Cordoned })
		p.does("machines allow-reset demo node2 --revoke")
		p.world.PowerBox("node2", false)
		p.world.Set(world.BudgetBlocks, false)
		p.awaitClosely("node2 is given back", func() bool { return p.claim("node2").State != cluster.ClaimMember })
		p.world.PowerBox("node2", true)
		p.until("node2 is refused", func() bool { return strings.Contains(p.claim("node2").Note, wouldLose) })
		time.Sleep(time.Hour)
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.wantTexts("the status", p.run("status", demo).out, string(remedy.AllowLoss(demo, "node2", dataVolume)))
		p.allowLoss("node2")
		p.until("node2 is reset", func() bool { return p.claim("node2").State != cluster.ClaimDirty })
		p.does("resume " + workerPath)
		p.until("node2 is back", func() bool {
			return p.world.Box("node2").Configs == 2 && p.world.NodeObjects(demo)["node2"].Ready && p.idle()
		})
		p.does(applyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func andLimitedEphemeral(patches string) string {
	return strings.TrimSuffix(patches, "]") + ", " + strings.TrimPrefix(limitedEphemeral, ", patches: [")
}

func TestPoolSettingReinstallsPlanesWithLockedVolumes(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 3, morePlanes: userVolume("data", lockedVolume)}, 3, func(p *pool) {
		p.spec.Network = labNetwork()
		for _, name := range p.names(planes) {
			p.entry(name).StaticAddress = p.entry(name).Address
		}
		p.does(applyFile)
		p.cluster.morePlanes = andLimitedEphemeral(p.cluster.morePlanes)
		p.wantNothingDone(func() {
			p.says(false, applyFile, "node1", "node2", "node3", wouldLose)
			p.allowLoss("node1")
			p.allowLoss("node2")
			p.says(false, applyFile, "node3", wouldLose)
		})
		p.allowLoss("node3")
		p.does(applyFile + " --detach --approve node")
		for done := range 3 {
			time.Sleep(time.Hour)
			p.wantEvents(0, world.Deleted, done)
			p.wantServing(planes, "node1", "node2", "node3")
			p.wantTexts("the question", p.progress().Asks, "reinstall")
			p.does("approve " + demo)
		}
		p.until("the change ends", p.idle)
		p.wantHealthy(planes, "node1", "node2", "node3")
		p.wantConfigs(2, 2, 2)
		p.wantVolume("node3", dataVolume, world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolReinstallationAwaitsItsWindow(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.limitEphemeral(group)
		p.wantNothingDone(func() {
			a := p.run("apply", "-f", "-", "--yes", "--detach", "--window", time.Now().Add(3*time.Hour).UTC().Format("15:04")+" 3h")
			if a.code != 0 {
				p.t.Fatal(a)
			}
			time.Sleep(2 * time.Hour)
		})
		p.watchSize(group, len(nodes), p.idle)
		p.wantHealthy(group, nodes...)
		p.wantEvents(0, world.Deleted, len(nodes))
	})
}

func TestPoolVolumeMayGrow(t *testing.T) {
	growing := func(size string) string {
		return userVolume("data", strings.Replace(onDataDisk, "400GB", size+", grow: true", 1))
	}
	withDataDisks(t, poolCluster{planes: 1, workers: 1, more: growing("400GB")}, 2, func(p *pool) {
		p.cluster.more = growing("90GB")
		p.says(false, applyFile, "Talos sets a volume up only once")
		p.cluster.more = growing("1TB")
		p.does(applyFile)
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Data: true})
	})
}

func TestPoolFixedAddressFollowsANewMainboard(t *testing.T) {
	onEquippedWorker(t, onDataDisk, func(p *pool, wantBack func(world.VolumeState)) {
		p.world.NewMainboard("node2", newMAC, newUUID)
		p.entry("node2").MAC, p.entry("node2").UUID = newMAC, newUUID
		p.newSystemDisk()
		wantBack(world.VolumeState{Mounted: true, Data: true})
		p.wantNode("node2", "10.0.0.52", newMAC)
	})
}

// withUnlistedNode tells a story about node2, which is back after its entry was removed. Its config has a patch of that entry.
func withUnlistedNode(t *testing.T, c poolCluster, story func(p *pool, putBack func())) {
	onPool(t, c, boxes(4), func(p *pool) {
		p.entry("node4").Flavor = p.entry("node2").Flavor
		p.entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		p.does(applyFile)
		all := p.spec.Machines
		p.world.PowerBox("node2", false)
		p.removeEntry("node2")
		p.does(applyFile)
		p.world.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		story(p, func() { p.spec.Machines = all })
		p.wantNode("node2", "10.0.0.12", "vm.swappiness")
	})
}

func TestPoolRotationWaitsForTheEntryOfANode(t *testing.T) {
	withUnlistedNode(t, poolCluster{planes: 1, workers: 2}, func(p *pool, putBack func()) {
		const rotate = "rotate " + demo + " talos-ca --yes"
		p.wantNothingDone(func() { p.says(false, rotate, "lacks node2", "put its entry back") })
		putBack()
		p.does(applyFile)
		p.does(rotate)
	})
}

// The pool is recorded only after the upgrade.
func TestPoolUpgradeBringsTheEntryOfANodeBack(t *testing.T) {
	withUnlistedNode(t, poolCluster{planes: 1, workers: 2}, func(p *pool, putBack func()) {
		putBack()
		p.cluster.talos = newerTalos
		p.does(applyFile + " --detach")
		p.awaitClosely("the change ends", func() bool {
			p.wantTexts("the config of node2", p.running("node2").Config, "vm.swappiness")
			return !p.busy()
		})
		p.wantTexts("the failure", "<"+p.failure(p.latest())+">", "<>")
	})
}

// A rotation that leaves the worker nodes alone does not list the nodes first.
func TestPoolNodeWithoutAnEntryGetsNoConfig(t *testing.T) {
	withUnlistedNode(t, poolCluster{planes: 3}, func(p *pool, putBack func()) {
		const rotate = "rotate " + demo + " aggregator-ca --yes"
		p.does(rotate + " --detach")
		p.until("the rotation stops", func() bool { return strings.Contains(p.run("status", demo).out, "the pool lacks node2") })
		p.wantNode("node2", "10.0.0.12", "vm.swappiness")
		p.run("cancel", demo)
		p.until("the rotation ends", p.idle)
		putBack()
		p.does(applyFile)
		p.does(rotate)
	})
}
