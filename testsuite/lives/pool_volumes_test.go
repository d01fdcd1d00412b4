package lives

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	dataVolume   = "u-data"
	onDataDisk   = `provisioning: {diskSelector: {match: "!system_disk"}, maxSize: 400GB}`
	lockedKey    = "{slot: 0, nodeID: {}, lockToState: true}"
	lockedVolume = onDataDisk + ", encryption: {provider: luks2, keys: [" + lockedKey + "]}"
	sealedVolume = onDataDisk + ", encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}"
	wouldLose    = "would lose the volume u-data"
)

// userVolume is the setting of a group that gives it a user volume.
func userVolume(name, settings string) string {
	return fmt.Sprintf(", patches: [{inline: '{apiVersion: v1alpha1, kind: UserVolumeConfig, name: %s, %s}'}]", name, settings)
}

// withDataDisks tells a story about a cluster whose machines have a second disk. Its volumes have data.
func withDataDisks(t *testing.T, c poolCluster, machines int, story func(*pool)) {
	all := boxes(machines)
	for i := range all {
		all[i].Disks = append(all[i].Disks, world.Disk{Serial: fmt.Sprint("DATA-", i+1)})
	}
	onPool(t, c, all, func(p *pool) {
		for _, b := range all {
			p.entry(b.Name).Disk = cluster.DiskBySerial + b.Disks[0].Serial
		}
		p.does(applyFile)
		p.world.FillVolumes()
		story(p)
	})
}

func (p *pool) allowLoss(name string) {
	p.t.Helper()
	p.world.AllowLoss(name, dataVolume)
	p.does("machines allow-reset demo "+name+" --lose "+dataVolume, "may destroy u-data")
}

func (p *pool) wantVolume(name, id string, want world.VolumeState) {
	p.t.Helper()
	want.Disk = "DATA-" + strings.TrimPrefix(name, "node")
	if diff := cmp.Diff(want, p.world.Volume(name, id)); diff != "" {
		p.t.Fatalf("%s of %s: %s", id, name, diff)
	}
}

// wantNothingDone runs something, after which no node may have been drained, rebooted or reset, and all machines are still members.
func (p *pool) wantNothingDone(do func()) {
	p.t.Helper()
	since := len(p.world.Events())
	do()
	if events := p.world.Events()[since:]; len(events) > 0 {
		p.t.Fatalf("the cluster was changed: %v", events)
	}
	for _, c := range p.claims() {
		if !c.Free() && c.State != cluster.ClaimMember {
			p.t.Fatalf("%s is %s: %s", c.Name, c.State, c.Note)
		}
	}
}

func TestPoolRestoreKeepsLockedVolumes(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 3, morePlanes: userVolume("data", lockedVolume)}, 3, func(p *pool) {
		const restore = "restore " + demo + " --unreachable-is-lost --yes"
		p.does("validate -f -", "all keys of the volume data (line 1) have lockToState")
		p.does("backup " + demo)
		p.world.BootISO("node1", olderTalos, nil)
		p.world.BootISO("node2", olderTalos, nil)
		p.wantNothingDone(func() {
			p.says(false, restore, "node3 is not reset", wouldLose, string(remedy.AllowLoss(demo, "node3", dataVolume)))
		})
		p.allowLoss("node3")
		p.does(restore, "these volumes are lost: u-data of node3")
		p.wantVolume("node3", dataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		if got := p.world.Losses(); len(got) != 3 || got[2] != (world.Loss{Box: "node3", Volume: dataVolume, Reset: true}) {
			p.t.Errorf("the losses: %v", got)
		}
	})
}

func TestPoolConsentCoversOneReset(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 3, morePlanes: userVolume("data", lockedVolume)}, 3, func(p *pool) {
		replace := "replace " + demo + " node2"
		p.does("machines allow-reset demo node1 --lose u-data")
		p.does("machines allow-reset demo node2 --lose u-other --retire")
		p.wantNothingDone(func() { p.says(false, replace, wouldLose) })
		p.does("machines list", "its next reset may destroy u-data")
		p.does("machines allow-reset demo node1 --revoke", "no consent")
		p.says(false, "machines allow-reset demo node2 --lose data", "u-NAME")
		p.says(false, "machines allow-reset demo node2", "--lose")

		p.world.AllowLoss("node2", dataVolume)
		advice.Follow(p.t, p.reading(replace, nil), wouldLose, remedy.AllowLoss(demo, "node2", dataVolume))
		p.wantConfigs(1, 2, 1)
		p.world.FillVolumes()
		p.wantNothingDone(func() {
			p.says(false, "replace "+demo+" "+p.claim("node2").Use.MachineID, wouldLose)
			p.says(false, "delete "+demo+" --yes", "nothing was deleted", "node1 is not reset", "node2 is not reset", "node3 is not reset")
		})

		// The other way out keeps the data.
		p.cluster.morePlanes = userVolume("data", strings.Replace(lockedVolume, lockedKey, lockedKey+", {slot: 1, static: {passphrase: spare}}", 1))
		p.does(applyFile)
		p.does("replace " + demo + " node1")
		p.wantVolume("node1", dataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.does("delete " + demo + " --yes")
	})
}

func TestPoolWorkersKeepTheirVolumes(t *testing.T) {
	for name, settings := range map[string]string{"locked": lockedVolume, "directory": "volumeType: directory"} {
		t.Run(name, func(t *testing.T) {
			withDataDisks(t, poolCluster{planes: 1, workers: 1, more: userVolume("data", settings)}, 3, func(p *pool) {
				p.wantNothingDone(func() {
					p.says(false, "replace "+demo+" node2", wouldLose)
					p.says(false, "scale "+workerPath+" --to 0 --wait", wouldLose)
					p.says(false, "scale "+workerPath+" --delete node2 --force --wait", wouldLose)
					p.autoscaler(demo, api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{"ichor://node2"}})
					time.Sleep(20 * time.Minute)

					had := p.cluster
					p.cluster.more = strings.TrimSuffix(had.more, "]") +
						", {inline: '{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 20GB}}'}]"
					p.says(false, applyFile, wouldLose)
					p.cluster.workers = 0
					p.says(false, "plan -f -", wouldLose)
					p.says(false, applyFile, wouldLose)
				})
				p.allowLoss("node2")
				p.does("plan -f -", "loses the volume u-data")
				p.does(applyFile)
				p.until("node2 is free", func() bool { return p.claim("node2").Free() })
				p.says(false, "machines allow-reset demo node2 --lose u-data", "has no machine")
			})
		})
	}
}

// A dead machine cannot be asked, and does not hold its replacement up. It is asked when it returns.
func TestPoolDirtyMachineKeepsLockedVolume(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 1, workers: 1, more: userVolume("data", lockedVolume)}, 3, func(p *pool) {
		p.world.PowerBox("node2", false)
		p.does("replace " + demo + " node2")
		p.world.PowerBox("node2", true)
		p.until("node2 is refused", func() bool { return strings.Contains(p.claim("node2").Note, wouldLose) })
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.world.AllowLoss("node2", dataVolume)
		advice.Follow(p.t, p.reading("machines list", nil), wouldLose, remedy.AllowLoss(demo, "node2", dataVolume))
		p.until("node2 is free", func() bool { return p.claim("node2").Free() })
	})
}

func TestPoolRepairKeepsLockedVolume(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 1, workers: 1, more: userVolume("data", lockedVolume) + ", repair: auto"}, 3, func(p *pool) {
		p.world.BreakKubelet("node2")
		p.until("a person is asked", func() bool { return strings.Contains(p.run("status", demo).out, "local volumes of its machine") })
		p.wantConfigs(1, 1, 0)
	})
}

// The volumes of a cluster that has never served need no consent, and do not stand in the way of the next one.
func TestPoolRollbackWipesLockedVolumes(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 1}, 1, func(p *pool) {
		p.does("delete " + demo + " --yes")
		p.cluster.morePlanes = userVolume("data", lockedVolume)
		p.world.SetExits(components.Exit{Component: upgradeplan.ComponentAPIServer})
		p.does(applyFile + " --detach")
		for !p.world.Volume("node1", dataVolume).Mounted || p.claim("node1").State != cluster.ClaimMember {
			time.Sleep(time.Second)
		}
		p.run("cancel", demo)
		p.until("node1 is free", func() bool { return p.claim("node1").Free() && p.idle() })
		p.world.SetExits()
		p.does(applyFile)
		p.wantVolume("node1", dataVolume, world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolRefusesChangedVolume(t *testing.T) {
	const refusal = "Talos sets a volume up only once"
	withDataDisks(t, poolCluster{planes: 1, workers: 1, more: userVolume("data", onDataDisk)}, 3, func(p *pool) {
		p.wantNothingDone(func() {
			for _, changed := range []string{
				strings.Replace(onDataDisk, "400GB", "300GB", 1), strings.Replace(onDataDisk, "!", "", 1),
				onDataDisk + ", filesystem: {type: ext4}", sealedVolume,
			} {
				p.cluster.more = userVolume("data", changed)
				p.says(false, applyFile, "UserVolumeConfig[data]", refusal)
			}
		})
		wanted := p.cluster.more
		second := strings.TrimPrefix(userVolume("new", sealedVolume), ", patches: [")
		p.cluster.more = strings.TrimSuffix(userVolume("data", onDataDisk), "]") + ", " + second
		p.does(applyFile)
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Data: true})
		p.wantVolume("node2", "u-new", world.VolumeState{Mounted: true, Encrypted: true})

		p.cluster.more = wanted
		p.follow(refusal, remedy.WipeVolume(), func() {
			p.cluster.more = ""
			p.does(applyFile)
			if !p.world.WipeVolume("node2", dataVolume) {
				p.t.Fatal("the volume is still in use")
			}
			p.cluster.more = wanted
		})
		p.does(applyFile)
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		p.wantConfigs(1, 1, 0)
	})
}

func TestPoolKeepsVolumeOnSystemDiskFromOtherClusters(t *testing.T) {
	onPool(t, poolCluster{planes: 1, morePlanes: userVolume("data", strings.Replace(onDataDisk, "!", "", 1))}, boxes(1), func(p *pool) {
		p.does(applyFile)
		p.does("delete " + demo + " --yes")
		p.cluster.name = "other"
		p.follow(dataVolume, remedy.SetInPool("node1", "dataDisksFor", "other"), func() { p.entry("node1").DataDisksFor = "other" })
	})
}

// Their static addresses are in STATE, and the pool does not say where they answer without.
func TestPoolImportedStaticAddressesAreNotLost(t *testing.T) {
	const problem = "is static in the config that a reset wipes"
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 3, Patch: talhelperPatch}, 3, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		f.does(f.second())
		f.wantNothingDone(func() { f.says(false, "replace "+demo+" node1", problem) })
		advice.Follow(f.t, f.reading("replace "+demo+" node1", nil), problem, remedy.ConfirmAddress(demo, "node1"))
		f.wantConfigs(1, 0, 0)

		f.does("backup " + demo)
		f.world.BootISO("node1", olderTalos, nil)
		f.world.BootISO("node2", olderTalos, nil)
		f.wantNothingDone(func() { f.says(false, "restore "+demo+" --unreachable-is-lost --yes", "node3 is not reset", problem) })
	})
}

func TestPoolRetiresMachineThatCannotReturn(t *testing.T) {
	const problem = "could not take it again"
	onPool(t, poolCluster{planes: 1, workers: 2}, boxes(3), func(p *pool) {
		p.does(applyFile)
		p.entry("node2").Disk, p.entry("node3").Disk = "serial:other", "serial:other"
		p.does(applyFile)
		scale := "scale " + workerPath + " --delete node2 --wait"
		p.wantNothingDone(func() { p.says(false, scale, problem, `no disk "serial:other"`) })
		advice.Follow(p.t, p.reading(scale, nil), problem, remedy.RetireMachine(demo, "node2"))
		p.does("delete " + demo + " --yes") // which needs no machine again
		p.wantFree("node1", "node2", "node3")
	})
}

// The other stories rely on the world to notice a loss, and to keep the partition that no key opens.
func TestPoolWorldSeesLostVolumes(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 1, morePlanes: userVolume("data", lockedVolume)}, 1, func(p *pool) {
		p.world.BootISO("node1", olderTalos, nil)
		p.wantVolume("node1", dataVolume, world.VolumeState{Encrypted: true})
		if got := p.world.Losses(); !slices.Equal(got, []world.Loss{{Box: "node1", Volume: dataVolume}}) {
			p.t.Errorf("the losses: %v", got)
		}
	})
}

func TestPoolReportsAVolumeThatDoesNotOpen(t *testing.T) {
	const problem, address = "its volume u-data is not usable", "10.0.0.12"
	withDataDisks(t, poolCluster{planes: 1, workers: 1, more: userVolume("data", lockedVolume)}, 2, func(p *pool) {
		p.world.BootISO("node2", olderTalos, nil)
		p.does("replace "+demo+" node2", "was reinstalled in place", "but "+problem)
		p.says(false, "status "+demo+" --drift", problem)
		p.says(false, applyFile, "does not match its spec", problem)

		person := p.reading("status "+demo, nil)
		person.Types = func(words []string) string {
			if words[3] == "get" {
				return p.world.Volume("node2", words[5]).Disk
			}
			p.world.WipeVolume("node2", dataVolume, words...)
			return ""
		}
		advice.Look(p.t, person, problem, remedy.VolumeStatus(address, dataVolume), "DATA-2")
		p.world.PowerBox("node2", false) // silence does not end it
		time.Sleep(10 * time.Minute)
		p.does("status "+demo, problem)
		p.world.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		advice.Follow(p.t, person, problem, remedy.EraseFailedVolume(address))
		p.wantVolume("node2", dataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		p.wantHealthy(workers, "node2")
	})
}

// A volume that is removed and added again passes the comparison of the two specs.
func TestPoolSeesAVolumeThatWasChangedInTwoSteps(t *testing.T) {
	withDataDisks(t, poolCluster{planes: 1, morePlanes: userVolume("data", onDataDisk)}, 1, func(p *pool) {
		p.cluster.morePlanes = userVolume("other", strings.Replace(onDataDisk, "!system_disk", "disk.rotational", 1))
		p.does(applyFile, "u-other is not usable")
		time.Sleep(10 * time.Minute)
		if status := p.run("status", demo).out; strings.Contains(status, problemMark) {
			p.t.Fatalf("no machine needs to have such a disk:\n%s", status)
		}
		p.cluster.morePlanes = userVolume("data", sealedVolume)
		p.says(false, applyFile, "u-data is not usable", "remove the volume, apply, and add it again as it was")
		p.cluster.morePlanes = ""
		p.does(applyFile)
		p.cluster.morePlanes = userVolume("data", onDataDisk)
		p.does(applyFile)
		p.wantVolume("node1", dataVolume, world.VolumeState{Mounted: true, Data: true})
	})
}
