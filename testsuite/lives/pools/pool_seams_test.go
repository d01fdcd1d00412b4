package pools

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// onEquippedWorker tells a story about node2, which has a fixed address, an image of its own and a volume with data. The pool has no spare.
func onEquippedWorker(t *testing.T, volume string, story func(p *lives.Pool, wantBack func(world.VolumeState))) {
	all := lives.Boxes(3)
	for i := range all {
		all[i].Disks = append(all[i].Disks, world.Disk{Serial: "DATA-" + strings.TrimPrefix(all[i].Name, "node")})
	}
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(2, userVolume("data", volume))}, all, func(p *lives.Pool) {
		for _, b := range all {
			p.Entry(b.Name).Disk = cluster.DiskBySerial + b.Disks[0].Serial
		}
		schematic := schematic(p, "zfs")
		p.Spec.Network, p.Entry("node2").StaticAddress, p.Entry("node2").Schematic = labNetwork(), "10.0.0.52", schematic
		p.Does(lives.ApplyFile)
		p.World.FillVolumes()
		story(p, func(want world.VolumeState) {
			p.T.Helper()
			wantHealthy(p, lives.Workers, "node2", "node3")
			wantNode(p, "node2", "10.0.0.52")
			wantVolume(p, "node2", lives.DataVolume, want)
			if got := running(p, "node2").Installer; got != factoryImage("metal", schematic, lives.OlderTalos) {
				p.T.Fatalf("node2 runs %s", got)
			}
		})
	})
}

func replaceWorker(p *lives.Pool, name string) string {
	return "replace " + lives.Demo + " " + cluster.MachineName(lives.Demo, lives.Workers, p.Claim(name).Use.MachineID)
}

func newSystemDisk(p *lives.Pool) {
	p.T.Helper()
	p.World.NewSystemDisk("node2", "SYSTEM-2-B", lives.OlderTalos)
	p.Entry("node2").Disk = "serial:SYSTEM-2-B"
	p.Does(lives.ApplyFile, "is unreachable")
	p.Does(replaceWorker(p, "node2"))
}

func TestPoolReinstallationKeepsAddressImageAndData(t *testing.T) {
	onEquippedWorker(t, lives.SealedVolume, func(p *lives.Pool, wantBack func(world.VolumeState)) {
		p.Does(replaceWorker(p, "node2"), "reinstalled in place")
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		newSystemDisk(p)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
	})
}

func TestPoolReinstallationAsksForLockedVolume(t *testing.T) {
	onEquippedWorker(t, lives.LockedVolume, func(p *lives.Pool, wantBack func(world.VolumeState)) {
		wantNothingDone(p, func() { p.Says(false, replaceWorker(p, "node2"), lives.WouldLose) })
		p.World.AllowLoss("node2", lives.DataVolume)
		advice.Follow(p.T, p.Reading(replaceWorker(p, "node2"), nil), lives.WouldLose, remedy.AllowLoss(lives.Demo, "node2", lives.DataVolume))
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})

		newSystemDisk(p)
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Encrypted: true})
		p.Says(false, "status "+lives.Demo+" --drift", "its volume u-data is not usable")
		had := p.Cluster
		p.Cluster.Datastore = fixedWorkers(2, "")
		p.Does(lives.ApplyFile)
		if !p.World.WipeVolume("node2", lives.DataVolume) {
			p.T.Fatal("the volume is in use")
		}
		p.Cluster = had
		p.Does(lives.ApplyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolConsentIsRevokedDuringADrain(t *testing.T) {
	onEquippedWorker(t, lives.LockedVolume, func(p *lives.Pool, wantBack func(world.VolumeState)) {
		p.Does("machines allow-reset demo node2 --lose u-data")
		p.World.Set(world.BudgetBlocks, true)
		p.Does(replaceWorker(p, "node2") + " --detach")
		awaitClosely(p, "node2 is cordoned", func() bool { return running(p, "node2").Cordoned })
		p.Does("machines allow-reset demo node2 --revoke")
		p.World.Set(world.BudgetBlocks, false)
		p.Until("the replacement ends", p.Idle)
		p.WantTexts("the failure", p.Failure(p.Latest()), lives.WouldLose)
		p.WantServing(lives.Workers, "node2", "node3")
		p.Does(lives.ApplyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true, Data: true})
	})
}

// The machine answers when its group chooses it, is silent at the checks ahead, and answers again at its reset.
func TestPoolNodeAnswersOnlyAtItsReset(t *testing.T) {
	onEquippedWorker(t, lives.LockedVolume, func(p *lives.Pool, wantBack func(world.VolumeState)) {
		p.Does("machines allow-reset demo node2 --lose u-data")
		p.World.Set(world.BudgetBlocks, true)
		p.Does(replaceWorker(p, "node2") + " --detach")
		awaitClosely(p, "node2 is cordoned", func() bool { return running(p, "node2").Cordoned })
		p.Does("machines allow-reset demo node2 --revoke")
		p.World.PowerBox("node2", false)
		p.World.Set(world.BudgetBlocks, false)
		awaitClosely(p, "node2 is given back", func() bool { return p.Claim("node2").State != cluster.ClaimMember })
		p.World.PowerBox("node2", true)
		p.Until("node2 is refused", func() bool { return strings.Contains(p.Claim("node2").Note, lives.WouldLose) })
		time.Sleep(time.Hour)
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.WantTexts("the status", p.Run("status", lives.Demo).Out, string(remedy.AllowLoss(lives.Demo, "node2", lives.DataVolume)))
		allowLoss(p, "node2")
		p.Until("node2 is reset", func() bool { return p.Claim("node2").State != cluster.ClaimDirty })
		p.Does("resume " + lives.WorkerPath)
		p.Until("node2 is back", func() bool {
			return p.World.Box("node2").Configs == 2 && p.World.NodeObjects(lives.Demo)["node2"].Ready && p.Idle()
		})
		p.Does(lives.ApplyFile)
		wantBack(world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func andLimitedEphemeral(patches string) string {
	return strings.TrimSuffix(patches, "]") + ", " + strings.TrimPrefix(limitedEphemeral, ", patches: [")
}

func TestPoolSettingReinstallsPlanesWithLockedVolumes(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 3, MorePlanes: userVolume("data", lives.LockedVolume)}, 3, func(p *lives.Pool) {
		p.Spec.Network = labNetwork()
		for _, name := range p.Names(lives.Planes) {
			p.Entry(name).StaticAddress = p.Entry(name).Address
		}
		p.Does(lives.ApplyFile)
		p.Cluster.MorePlanes = andLimitedEphemeral(p.Cluster.MorePlanes)
		wantNothingDone(p, func() {
			p.Says(false, lives.ApplyFile, "node1", "node2", "node3", lives.WouldLose)
			allowLoss(p, "node1")
			allowLoss(p, "node2")
			p.Says(false, lives.ApplyFile, "node3", lives.WouldLose)
		})
		allowLoss(p, "node3")
		p.Does(lives.ApplyFile + " --detach --approve node")
		for done := range 3 {
			time.Sleep(time.Hour)
			p.WantEvents(0, world.Deleted, done)
			p.WantServing(lives.Planes, "node1", "node2", "node3")
			p.WantTexts("the question", p.Progress().PendingApproval, "reinstall")
			p.Does("approve " + lives.Demo)
		}
		p.Until("the change ends", p.Idle)
		wantHealthy(p, lives.Planes, "node1", "node2", "node3")
		wantConfigs(p, 2, 2, 2)
		wantVolume(p, "node3", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolReinstallationAwaitsItsWindow(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		limitEphemeral(p, group)
		wantNothingDone(p, func() {
			a := p.Run("apply", "-f", "-", "--yes", "--detach", "--window", time.Now().Add(3*time.Hour).UTC().Format("15:04")+" 3h")
			if a.Code != 0 {
				p.T.Fatal(a)
			}
			time.Sleep(2 * time.Hour)
		})
		watchSize(p, group, len(nodes), p.Idle)
		wantHealthy(p, group, nodes...)
		p.WantEvents(0, world.Deleted, len(nodes))
	})
}

func TestPoolVolumeMayGrow(t *testing.T) {
	growing := func(size string) string {
		return userVolume("data", strings.Replace(lives.OnDataDisk, "400GB", size+", grow: true", 1))
	}
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: growing("400GB")}, 2, func(p *lives.Pool) {
		p.Cluster.More = growing("90GB")
		p.Says(false, lives.ApplyFile, "Talos sets a volume up only once")
		p.Cluster.More = growing("1TB")
		p.Does(lives.ApplyFile)
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Data: true})
	})
}

func TestPoolFixedAddressFollowsANewMainboard(t *testing.T) {
	onEquippedWorker(t, lives.OnDataDisk, func(p *lives.Pool, wantBack func(world.VolumeState)) {
		p.World.NewMainboard("node2", newMAC, newUUID)
		p.Entry("node2").MAC, p.Entry("node2").UUID = newMAC, newUUID
		newSystemDisk(p)
		wantBack(world.VolumeState{Mounted: true, Data: true})
		wantNode(p, "node2", "10.0.0.52", newMAC)
	})
}

// withUnlistedNode tells a story about node2, which is back after its entry was removed. Its config has a patch of that entry.
func withUnlistedNode(t *testing.T, c lives.PoolCluster, story func(p *lives.Pool, putBack func())) {
	lives.OnPool(t, c, lives.Boxes(4), func(p *lives.Pool) {
		p.Entry("node4").Flavor = p.Entry("node2").Flavor
		p.Entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		p.Does(lives.ApplyFile)
		all := p.Spec.Machines
		p.World.PowerBox("node2", false)
		removeEntry(p, "node2")
		p.Does(lives.ApplyFile)
		p.World.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		story(p, func() { p.Spec.Machines = all })
		wantNode(p, "node2", "10.0.0.12", "vm.swappiness")
	})
}

func TestPoolRotationWaitsForTheEntryOfANode(t *testing.T) {
	withUnlistedNode(t, lives.PoolCluster{Planes: 1, Workers: 2}, func(p *lives.Pool, putBack func()) {
		const rotate = "rotate " + lives.Demo + " talos-ca --yes"
		wantNothingDone(p, func() { p.Says(false, rotate, "lacks node2", "put its entry back") })
		putBack()
		p.Does(lives.ApplyFile)
		p.Does(rotate)
	})
}

// The pool is recorded only after the upgrade.
func TestPoolUpgradeBringsTheEntryOfANodeBack(t *testing.T) {
	withUnlistedNode(t, lives.PoolCluster{Planes: 1, Workers: 2}, func(p *lives.Pool, putBack func()) {
		putBack()
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile + " --detach")
		awaitClosely(p, "the change ends", func() bool {
			p.WantTexts("the config of node2", running(p, "node2").Config, "vm.swappiness")
			return !p.Busy()
		})
		p.WantTexts("the failure", "<"+p.Failure(p.Latest())+">", "<>")
	})
}

// A rotation that leaves the worker nodes alone does not list the nodes first.
func TestPoolNodeWithoutAnEntryGetsNoConfig(t *testing.T) {
	withUnlistedNode(t, lives.PoolCluster{Planes: 3}, func(p *lives.Pool, putBack func()) {
		const rotate = "rotate " + lives.Demo + " aggregator-ca --yes"
		p.Does(rotate + " --detach")
		p.Until("the rotation stops", func() bool { return strings.Contains(p.Run("status", lives.Demo).Out, "the pool lacks node2") })
		wantNode(p, "node2", "10.0.0.12", "vm.swappiness")
		p.Run("cancel", lives.Demo)
		p.Until("the rotation ends", p.Idle)
		putBack()
		p.Does(lives.ApplyFile)
		p.Does(rotate)
	})
}
