package pools

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const lostVolume = "its volume u-data is not usable"

// struck names the machines that have had an event of a kind, from an index of the events on.
func struck(p *lives.Pool, since int, kind world.Kind) (names []string) {
	for _, e := range p.World.Events()[since:] {
		if e.Kind == kind && !slices.Contains(names, e.Machine) {
			names = append(names, e.Machine)
		}
	}
	return names
}

// losingDisk starts an operation, in which the first machine with an event loses its data disk. It returns all that have had such an event
// when the operation is blocked.
func losingDisk(p *lives.Pool, command string, at world.Kind) (lost []string) {
	p.T.Helper()
	since := len(p.World.Events())
	p.Does(command + " --detach")
	for end := time.Now().Add(time.Hour); len(lost) == 0 && time.Now().Before(end); time.Sleep(time.Second) {
		lost = struck(p, since, at)
	}
	p.World.HideDataDisk(lost[0])
	wantBlocked(p, lost[0]+": "+lostVolume)
	return struck(p, since, at)
}

// wantBlocked waits until the operation is blocked, and wants the status to say why.
func wantBlocked(p *lives.Pool, texts ...string) {
	p.T.Helper()
	var line string
	p.Until("the operation is blocked", func() bool {
		if time.Sleep(2 * time.Minute); p.Idle() {
			p.T.Fatalf("it has ended: %s %s", p.Latest().Status, p.Failure(p.Latest()))
		}
		_, line, _ = strings.Cut(p.Run("status", lives.Demo).Out, "Blocked: ")
		return line != ""
	})
	line, _, _ = strings.Cut(line, "\n")
	p.WantTexts("the block", line, texts...)
}

func cancelRun(p *lives.Pool) {
	p.T.Helper()
	p.Does("cancel " + lives.Demo + " --detach")
	p.Until("the operation ends", p.Idle)
}

func wantOne(p *lives.Pool, names []string) string {
	p.T.Helper()
	if len(names) != 1 {
		p.T.Fatalf("the operation has disturbed %v", names)
	}
	return names[0]
}

// With the new Talos, a node no longer detects its data disk.
func TestUpgradeStopsAtALostVolume(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 3, MorePlanes: userVolume("data", lives.SealedVolume)}, 3, func(p *lives.Pool) {
		p.Cluster.Talos = lives.NewerTalos
		since := len(p.World.Events())
		p.LosingResults([]string{"NoteNode", "RebootNode"}, func() { wantOne(p, losingDisk(p, lives.ApplyFile, world.Rebooted)) })
		first := struck(p, since, world.Rebooted)[0]
		wantBlocked(p, "its disk is gone", string(remedy.VolumeStatus(p.World.Box(first).Address, lives.DataVolume)))

		p.Say("A second attempt does not take the fault for an old one.")
		cancelRun(p)
		p.Does(lives.ApplyFile + " --detach")
		wantBlocked(p, first+": "+lostVolume)
		wantOne(p, struck(p, since, world.Rebooted))

		p.Say("People accept it. The node that has had its turn next loses its disk during that of the last one.")
		p.Does("skip-node " + lives.Demo + " " + first)
		p.Until("the last node reboots", func() bool { return len(struck(p, since, world.Installed)) == 3 })
		second := struck(p, since, world.Installed)[1]
		p.World.HideDataDisk(second)
		wantBlocked(p, second+": "+lostVolume)
		p.LosingResults([]string{"VerifyNodes"}, func() {
			p.Does("skip-node " + lives.Demo + " " + second)
			p.Succeeds()
		})
		if left := p.Record().NodeBaselines; len(left) > 0 {
			p.T.Fatalf("the record still has %+v", left)
		}
	})
}

func TestFaultFromBeforeStopsNoUpgrade(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 2, More: userVolume("data", lives.SealedVolume)}, 3, func(p *lives.Pool) {
		p.World.HideDataDisk("node2")
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile, "3 nodes were upgraded")
	})
}

// The volume has been plain, so that no key opens it. That needs no reboot.
func TestConfigThatBreaksAVolumeIsTakenBack(t *testing.T) {
	plain := userVolume("data", lives.OnDataDisk)
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 2, More: plain}, 3, func(p *lives.Pool) {
		p.Cluster.More = ""
		p.Does(lives.ApplyFile)
		since := len(p.World.Events())
		p.Cluster.More = userVolume("data", lives.SealedVolume)
		p.Does(lives.ApplyFile + " --detach")
		wantBlocked(p, lostVolume, "remove the volume, apply, and add it again as it was")
		cancelRun(p)

		p.Say("A fix that fixes nothing goes to the same node.")
		p.Cluster.More += ", labels: {fixed: 'no'}"
		p.Does(lives.ApplyFile + " --detach")
		wantBlocked(p, wantOne(p, struck(p, since, world.Applied))+": "+lostVolume)
		wantOne(p, struck(p, since, world.Applied))
		cancelRun(p)

		for _, more := range []string{"", plain} {
			p.Cluster.More = more
			p.Does(lives.ApplyFile)
		}
		for _, name := range p.Names(lives.Workers) {
			wantVolume(p, name, lives.DataVolume, world.VolumeState{Mounted: true, Data: true})
		}
	})
}

func TestReinstallationStopsAtALostVolume(t *testing.T) {
	volume := userVolume("data", lives.SealedVolume)
	limited := strings.TrimSuffix(volume, "]") + ", " + strings.TrimPrefix(limitedEphemeral, ", patches: [")
	for name, c := range map[string][2]lives.PoolCluster{
		lives.Workers: {{Planes: 1, Datastore: fixedWorkers(2, volume)}, {Datastore: fixedWorkers(2, limited)}},
		lives.Planes:  {{Planes: 3, MorePlanes: volume}, {MorePlanes: limited}},
	} {
		t.Run(name, func(t *testing.T) {
			withDataDisks(t, c[0], 3, func(p *lives.Pool) {
				p.Cluster.Datastore, p.Cluster.MorePlanes = c[1].Datastore, c[1].MorePlanes
				since := len(p.World.Events())
				first := wantOne(p, losingDisk(p, lives.ApplyFile, world.Deleted))
				cancelRun(p)
				p.Does(lives.ApplyFile + " --detach")
				wantBlocked(p, first+": "+lostVolume)
				wantOne(p, struck(p, since, world.Deleted))
			})
		})
	}
}

func TestRotationAndReplacementStopAtALostVolume(t *testing.T) {
	withDataDisks(t, lives.PoolCluster{Planes: 1, Workers: 2, More: userVolume("data", lives.SealedVolume), MorePlanes: userVolume("data", lives.SealedVolume)},
		3, func(p *lives.Pool) {
			wantOne(p, losingDisk(p, replaceWorker(p, "node2"), world.Deleted))
			cancelRun(p)
			wantOne(p, losingDisk(p, "rotate "+lives.Demo+" kubernetes-ca --yes", world.Applied))
		})
}
