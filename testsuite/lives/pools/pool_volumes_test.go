package pools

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/symptom"
	"github.com/ichor-project/ichor/workflows/api"
)

// userVolume is the setting of a group that gives it a user volume.
func userVolume(name, settings string) string {
	return fmt.Sprintf(", patches: [{inline: '{apiVersion: v1alpha1, kind: UserVolumeConfig, name: %s, %s}'}]", name, settings)
}

// withDataDisks tells a story about a cluster whose machines have a second disk. Its volumes have data.
func withDataDisks(t *testing.T, c lives.PoolCluster, machines int, story func(*lives.Pool)) {
	all := lives.Boxes(machines)
	for i := range all {
		all[i].Disks = append(all[i].Disks, world.Disk{Serial: fmt.Sprint("DATA-", i+1)})
	}
	lives.OnPool(t, c, all, func(p *lives.Pool) {
		for _, b := range all {
			p.Entry(b.Name).Disk = cluster.DiskBySerial + b.Disks[0].Serial
		}
		p.Does(lives.ApplyFile)
		p.World.FillVolumes()
		story(p)
	})
}

func allowLoss(p *lives.Pool, name string) {
	p.T.Helper()
	p.World.AllowLoss(name, lives.DataVolume)
	p.Does("machines allow-reset demo "+name+" --lose "+lives.DataVolume, "may destroy u-data")
}

func wantVolume(p *lives.Pool, name, id string, want world.VolumeState) {
	p.T.Helper()
	want.Disk = "DATA-" + strings.TrimPrefix(name, "node")
	if diff := cmp.Diff(want, p.World.Volume(name, id)); diff != "" {
		p.T.Fatalf("%s of %s: %s", id, name, diff)
	}
}

// wantNothingDone runs something, after which no node may have been drained, rebooted or reset, and all machines are still members.
func wantNothingDone(p *lives.Pool, do func()) {
	p.T.Helper()
	since := len(p.World.Events())
	do()
	if events := p.World.Events()[since:]; len(events) > 0 {
		p.T.Fatalf("the cluster was changed: %v", events)
	}
	for _, c := range p.Claims() {
		if !c.Free() && c.State != cluster.ClaimMember {
			p.T.Fatalf("%s is %s: %s", c.Name, c.State, c.Note)
		}
	}
}

func TestPoolRestoreKeepsLockedVolumes(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 3, MorePlanes: userVolume("data", lives.LockedVolume)}, 3, func(p *lives.Pool) {
		const restore = "restore " + lives.Demo + " --unreachable-is-lost --yes"
		p.Does("validate -f -", "all keys of the volume data (line 1) have lockToState")
		p.Does("backup " + lives.Demo)
		p.World.BootISO("node1", lives.OlderTalos, nil)
		p.World.BootISO("node2", lives.OlderTalos, nil)
		wantNothingDone(p, func() {
			p.Says(false, restore, "node3 is not reset", lives.WouldLose, string(remedy.AllowLoss(lives.Demo, "node3", lives.DataVolume)))
		})
		allowLoss(p, "node3")
		p.Does(restore, "these volumes are lost: u-data of node3")
		wantVolume(p, "node3", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		if got := p.World.Losses(); len(got) != 3 || got[2] != (world.Loss{Box: "node3", Volume: lives.DataVolume, Reset: true}) {
			p.T.Errorf("the losses: %v", got)
		}
	})
}

func TestPoolConsentCoversOneReset(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 3, MorePlanes: userVolume("data", lives.LockedVolume)}, 3, func(p *lives.Pool) {
		replace := "replace " + lives.Demo + " node2"
		p.Does("machines allow-reset demo node1 --lose u-data")
		p.Does("machines allow-reset demo node2 --lose u-other --retire")
		wantNothingDone(p, func() { p.Says(false, replace, lives.WouldLose) })
		p.Does("machines list", "its next reset may destroy u-data")
		p.Does("machines allow-reset demo node1 --revoke", "no consent")
		p.Says(false, "machines allow-reset demo node2 --lose data", "u-NAME")
		p.Says(false, "machines allow-reset demo node2", "--lose")

		p.World.AllowLoss("node2", lives.DataVolume)
		advice.Follow(p.T, p.Reading(replace, nil), lives.WouldLose, remedy.AllowLoss(lives.Demo, "node2", lives.DataVolume))
		wantConfigs(p, 1, 2, 1)
		p.World.FillVolumes()
		wantNothingDone(p, func() {
			p.Says(false, "replace "+lives.Demo+" "+p.Claim("node2").Use.MachineID, lives.WouldLose)
			p.Says(false, "delete "+lives.Demo+" --yes", "nothing was deleted", "node1 is not reset", "node2 is not reset", "node3 is not reset")
		})

		// The other way out keeps the data.
		p.Cluster.MorePlanes = userVolume("data", strings.Replace(lives.LockedVolume, lives.LockedKey,
			lives.LockedKey+", {slot: 1, static: {passphrase: spare}}", 1))
		p.Does(lives.ApplyFile)
		p.Does("replace " + lives.Demo + " node1")
		wantVolume(p, "node1", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.Does("delete " + lives.Demo + " --yes")
	})
}

func TestPoolWorkersKeepTheirVolumes(t *testing.T) {
	for name, settings := range map[string]string{"locked": lives.LockedVolume, "directory": "volumeType: directory"} {
		t.Run(name, func(t *testing.T) {
			withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", settings)}, 3, func(p *lives.Pool) {
				wantNothingDone(p, func() {
					p.Says(false, "replace "+lives.Demo+" node2", lives.WouldLose)
					p.Says(false, "scale "+lives.WorkerPath+" --to 0 --wait", lives.WouldLose)
					p.Says(false, "scale "+lives.WorkerPath+" --delete node2 --force --wait", lives.WouldLose)
					autoscaler(p, lives.Demo, api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{"ichor://node2"}})
					time.Sleep(20 * time.Minute)

					had := p.Cluster
					p.Cluster.More = strings.TrimSuffix(had.More, "]") +
						", {inline: '{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 20GB}}'}]"
					p.Says(false, lives.ApplyFile, lives.WouldLose)
					p.Cluster.Workers = 0
					p.Says(false, "plan -f -", lives.WouldLose)
					p.Says(false, lives.ApplyFile, lives.WouldLose)
				})
				allowLoss(p, "node2")
				p.Does("plan -f -", "loses the volume u-data")
				p.Does(lives.ApplyFile)
				p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })
				p.Says(false, "machines allow-reset demo node2 --lose u-data", "has no machine")
			})
		})
	}
}

// A dead machine cannot be asked, and does not hold its replacement up. It is asked when it returns.
func TestPoolDirtyMachineKeepsLockedVolume(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", lives.LockedVolume)}, 3, func(p *lives.Pool) {
		p.World.PowerBox("node2", false)
		p.Does("replace " + lives.Demo + " node2")
		p.World.PowerBox("node2", true)
		p.Until("node2 is refused", func() bool { return strings.Contains(p.Claim("node2").Note, lives.WouldLose) })
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true, Data: true})
		p.World.AllowLoss("node2", lives.DataVolume)
		advice.Follow(p.T, p.Reading("machines list", nil), lives.WouldLose, remedy.AllowLoss(lives.Demo, "node2", lives.DataVolume))
		p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })
	})
}

func TestPoolRepairKeepsLockedVolume(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", lives.LockedVolume) + ", repair: auto"}, 3, func(p *lives.Pool) {
		p.World.BreakKubelet("node2")
		p.Until("a person is asked", func() bool { return strings.Contains(p.Run("status", lives.Demo).Out, "local volumes of its machine") })
		wantConfigs(p, 1, 1, 0)
	})
}

// The volumes of a cluster that has never served need no consent, and do not stand in the way of the next one.
func TestPoolRollbackWipesLockedVolumes(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1}, 1, func(p *lives.Pool) {
		p.Does("delete " + lives.Demo + " --yes")
		p.Cluster.MorePlanes = userVolume("data", lives.LockedVolume)
		p.World.SetExits(components.Exit{Component: upgradeplan.ComponentAPIServer})
		p.Does(lives.ApplyFile + " --detach")
		for !p.World.Volume("node1", lives.DataVolume).Mounted || p.Claim("node1").State != cluster.ClaimMember {
			time.Sleep(time.Second)
		}
		p.Run("cancel", lives.Demo)
		p.Until("node1 is free", func() bool { return p.Claim("node1").Free() && p.Idle() })
		p.World.SetExits()
		p.Does(lives.ApplyFile)
		wantVolume(p, "node1", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true})
	})
}

func TestPoolRefusesChangedVolume(t *testing.T) {
	const refusal = "Talos sets a volume up only once"
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", lives.OnDataDisk)}, 3, func(p *lives.Pool) {
		wantNothingDone(p, func() {
			for _, changed := range []string{
				strings.Replace(lives.OnDataDisk, "400GB", "300GB", 1), strings.Replace(lives.OnDataDisk, "!", "", 1),
				lives.OnDataDisk + ", filesystem: {type: ext4}", lives.SealedVolume,
			} {
				p.Cluster.More = userVolume("data", changed)
				p.Says(false, lives.ApplyFile, "UserVolumeConfig[data]", refusal)
			}
		})
		wanted := p.Cluster.More
		second := strings.TrimPrefix(userVolume("new", lives.SealedVolume), ", patches: [")
		p.Cluster.More = strings.TrimSuffix(userVolume("data", lives.OnDataDisk), "]") + ", " + second
		p.Does(lives.ApplyFile)
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Data: true})
		wantVolume(p, "node2", "u-new", world.VolumeState{Mounted: true, Encrypted: true})

		p.Cluster.More = wanted
		p.Follow(refusal, remedy.WipeVolume(), func() {
			p.Cluster.More = ""
			p.Does(lives.ApplyFile)
			if !p.World.WipeVolume("node2", lives.DataVolume) {
				p.T.Fatal("the volume is still in use")
			}
			p.Cluster.More = wanted
		})
		p.Does(lives.ApplyFile)
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		wantConfigs(p, 1, 1, 0)
	})
}

func TestPoolKeepsVolumeOnSystemDiskFromOtherClusters(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, MorePlanes: userVolume("data", strings.Replace(lives.OnDataDisk, "!", "", 1))}, lives.Boxes(1),
		func(p *lives.Pool) {
			p.Does(lives.ApplyFile)
			p.Does("delete " + lives.Demo + " --yes")
			p.Cluster.Name = "other"
			p.Follow(lives.DataVolume, remedy.SetInPool("node1", "dataDisksFor", "other"), func() { p.Entry("node1").DataDisksFor = "other" })
		})
}

// Their static addresses are in STATE, and the pool does not say where they answer without.
func TestPoolImportedStaticAddressesAreNotLost(t *testing.T) {
	const problem = "is static in the config that a reset wipes"
	lives.OnForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 3, Patch: talhelperPatch}, 3, lives.OlderTalos, func(f *lives.Foreign) {
		f.Does(f.First(lives.Demo))
		f.Does(f.Second())
		wantNothingDone(f.Pool, func() { f.Says(false, "replace "+lives.Demo+" node1", problem) })
		advice.Follow(f.T, f.Reading("replace "+lives.Demo+" node1", nil), problem, remedy.ConfirmAddress(lives.Demo, "node1"))
		wantConfigs(f.Pool, 1, 0, 0)

		f.Does("backup " + lives.Demo)
		f.World.BootISO("node1", lives.OlderTalos, nil)
		f.World.BootISO("node2", lives.OlderTalos, nil)
		wantNothingDone(f.Pool, func() {
			f.Says(false, "restore "+lives.Demo+" --unreachable-is-lost --yes", "node3 is not reset", problem)
		})
	})
}

func TestPoolRetiresMachineThatCannotReturn(t *testing.T) {
	const problem = "could not take it again"
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 2}, lives.Boxes(3), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.Entry("node2").Disk, p.Entry("node3").Disk = "serial:other", "serial:other"
		p.Does(lives.ApplyFile)
		scale := "scale " + lives.WorkerPath + " --delete node2 --wait"
		wantNothingDone(p, func() { p.Says(false, scale, problem, `no disk "serial:other"`) })
		advice.Follow(p.T, p.Reading(scale, nil), problem, remedy.RetireMachine(lives.Demo, "node2"))
		p.Does("delete " + lives.Demo + " --yes") // which needs no machine again
		wantFree(p, "node1", "node2", "node3")
	})
}

// The other stories rely on the world to notice a loss, and to keep the partition that no key opens.
func TestPoolWorldSeesLostVolumes(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, MorePlanes: userVolume("data", lives.LockedVolume)}, 1, func(p *lives.Pool) {
		p.World.BootISO("node1", lives.OlderTalos, nil)
		wantVolume(p, "node1", lives.DataVolume, world.VolumeState{Encrypted: true})
		if got := p.World.Losses(); !slices.Equal(got, []world.Loss{{Box: "node1", Volume: lives.DataVolume}}) {
			p.T.Errorf("the losses: %v", got)
		}
	})
}

func TestPoolReportsAVolumeThatDoesNotOpen(t *testing.T) {
	const problem, address = "its volume u-data is not usable", "10.0.0.12"
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", lives.LockedVolume)}, 2, func(p *lives.Pool) {
		p.World.BootISO("node2", lives.OlderTalos, nil)
		p.Does("replace "+lives.Demo+" node2", "was reinstalled in place", "but "+problem)
		p.Says(false, "status "+lives.Demo+" --drift", problem)
		p.Says(false, lives.ApplyFile, "does not match its spec", problem)

		person := p.Reading("status "+lives.Demo, nil)
		person.Types = func(words []string) string {
			if words[3] == "get" {
				return p.World.Volume("node2", words[5]).Disk
			}
			p.World.WipeVolume("node2", lives.DataVolume, words...)
			return ""
		}
		advice.Look(p.T, person, problem, remedy.VolumeStatus(address, lives.DataVolume), "DATA-2")
		p.World.PowerBox("node2", false) // silence does not end it
		time.Sleep(10 * time.Minute)
		p.Does("status "+lives.Demo, problem)
		p.World.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		found, err := symptom.Only(p.Run("status", lives.Demo, "-o", "json").Out, symptom.VolumeClosed.Reason)
		p.Must(err)
		p.Must(symptom.VolumeClosed.Check(found, "node2"))
		advice.Follow(p.T, person, problem, remedy.EraseFailedVolume(address))
		wantVolume(p, "node2", lives.DataVolume, world.VolumeState{Mounted: true, Encrypted: true})
		wantHealthy(p, lives.Workers, "node2")
	})
}

func TestPoolReportsADeadDataDisk(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 1, More: userVolume("data", lives.OnDataDisk)}, 2, func(p *lives.Pool) {
		time.Sleep(10 * time.Minute)
		p.World.HideDataDisk("node2")
		p.World.Crash("node2")
		time.Sleep(10 * time.Minute)
		p.Does("status "+lives.Demo, problemMark+" node2: its volume u-data is not usable, since its disk is gone")
	})
}

// A volume that is removed and added again passes the comparison of the two specs.
func TestPoolSeesAVolumeThatWasChangedInTwoSteps(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, MorePlanes: userVolume("data", lives.OnDataDisk)}, 1, func(p *lives.Pool) {
		p.Cluster.MorePlanes = userVolume("other", strings.Replace(lives.OnDataDisk, "!system_disk", "disk.rotational", 1))
		p.Does(lives.ApplyFile, "u-other is not usable")
		time.Sleep(10 * time.Minute)
		if status := p.Run("status", lives.Demo).Out; strings.Contains(status, problemMark) {
			p.T.Fatalf("no machine needs to have such a disk:\n%s", status)
		}
		p.Cluster.MorePlanes = userVolume("data", lives.SealedVolume)
		p.Does(lives.ApplyFile + " --detach")
		wantBlocked(p, "u-data is not usable", "remove the volume, apply, and add it again as it was")
		p.Cancel()
		p.Cluster.MorePlanes = ""
		p.Does(lives.ApplyFile)
		p.Cluster.MorePlanes = userVolume("data", lives.OnDataDisk)
		p.Does(lives.ApplyFile)
		wantVolume(p, "node1", lives.DataVolume, world.VolumeState{Mounted: true, Data: true})
	})
}
