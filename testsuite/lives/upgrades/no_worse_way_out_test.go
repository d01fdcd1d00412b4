package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const dataVolume = "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, " + lives.OnAbsentDisk + "}"

const secondLink = "machine: {network: {interfaces: [{interface: eth1, dhcp: true}]}}"

// blockedBy waits until the change is blocked, with a text.
func blockedBy(l *lives.Life, text string) {
	l.T.Helper()
	l.Slowly("it is blocked", func() bool { return l.Idle() || l.Progress().Blocked != "" })
	l.WantTexts("the block", l.Progress().Blocked, text)
}

// endsUnblocked waits until the change has succeeded.
func endsUnblocked(l *lives.Life) {
	l.T.Helper()
	time.Sleep(time.Minute)
	l.Slowly("it ends", func() bool { return l.Idle() || l.Progress().Blocked != "" })
	if l.Busy() {
		l.T.Fatal("it is blocked: " + l.Progress().Blocked)
	}
	l.Succeeds()
}

// firstWith waits for an event of a kind, and returns its machine.
func firstWith(l *lives.Life, since int, kind world.Kind) string {
	l.T.Helper()
	at := -1
	l.Soon("a machine has its turn", func() bool {
		at = slices.IndexFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == kind })
		return at >= 0
	})
	return l.World.Events()[since+at].Machine
}

// A volume finds no disk. As advised, it moves to the system disk, for which its group needs new machines.
func TestFixByNewMachinesIsNotBlockedByWhatItCures(t *testing.T) {
	lives.AfterCreation(t, "worker nodes", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		apply := func(volume string) {
			const patches = "count: 2, patches: ["
			l.Exits(0, "", strings.Replace(l.File.String(), patches, patches+"{inline: '"+volume+"'}, ", 1), "apply", "-f", "-", "--yes", "--detach")
		}
		apply(dataVolume)
		blockedBy(l, "leave it room with the maxSize of EPHEMERAL")
		l.Cancel()
		worse, since := l.Record().NodeBaselines[0].Node.Name, len(l.World.Events())

		l.File.Ephemeral[1]++
		l.File.Sysctl++ // the control plane has a turn before
		apply(strings.Replace(dataVolume, "disk.size > 300u * GB", "system_disk", 1))
		endsUnblocked(l)
		if first := firstWith(l, since, world.Deleted); first != worse {
			l.T.Errorf("%s was replaced before %s", first, worse)
		}
	})
}

// It leads etcd, so that it would be the last otherwise.
func TestWorseControlPlaneIsReplacedFirst(t *testing.T) {
	lives.AfterCreation(t, "after a config", lives.File{Planes: 3, Max: 3, Network: secondLink}, func(l *lives.Life) {
		for _, name := range l.Names(lives.Planes) {
			l.World.SetLinks(name, live.Link{Name: "eth1"})
		}
		since := len(l.World.Events())
		l.File.Sysctl++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		var applied []world.Event
		l.Soon("a worker node has its turn", func() bool {
			applied = slices.DeleteFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind != world.Applied })
			return len(applied) > 3
		})
		worse := applied[2].Machine
		l.World.SetLinks(worse, live.Link{Name: "eth1", Down: true})
		blockedBy(l, worse+": its link eth1 is down")
		l.Cancel()

		l.File.Ephemeral[0]++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.World.SetLinks(firstWith(l, since, world.Created), live.Link{Name: "eth1"})
		l.Slowly("a control plane is replaced, or it is blocked", func() bool {
			return l.Progress().Blocked != "" || !slices.Contains(l.Names(lives.Planes), worse)
		})
		if blocked := l.Progress().Blocked; blocked != "" {
			l.T.Fatal("it is blocked: " + blocked)
		}
		l.WantEvents(since, world.Deleted, 1)
	})
}

// No kubelet may be newer than an API server, so that the node cannot be skipped.
func TestFaultOfAControlPlaneCanBeAccepted(t *testing.T) {
	f := lives.File{Planes: 1, Max: 3, Network: secondLink}
	lives.AfterCreation(t, "before Kubernetes", f, func(l *lives.Life) {
		plane, since := l.Names(lives.Planes)[0], len(l.World.Events())
		l.World.SetLinks(plane, live.Link{Name: "eth1"})
		l.File.Talos++
		l.File.Kubernetes++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		firstWith(l, since, world.Rebooted)
		l.World.SetLinks(plane, live.Link{Name: "eth1", Down: true})
		blockedBy(l, "its link eth1 is down")
		if a := l.Run("skip-node", lives.Demo, plane); a.Code == 0 {
			l.T.Fatal("its API server would stay behind: " + a.Out)
		}
		l.Cancel()

		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedBy(l, "its link eth1 is down")
		l.Says("is accepted as it is", "skip-node", lives.Demo, plane)
		endsUnblocked(l)
		if how := l.Differs(); how != "" {
			l.T.Fatal(how)
		}
	})
}

func TestBlockEndsWithTheReplacementOfItsNode(t *testing.T) {
	for _, by := range []string{"its group", "a person"} {
		f := lives.File{Planes: 1, Max: 3, Waits: strings.Replace(lives.ForSoak, "1h", "5m", 1), OnlyReboots: by == "a person"}
		lives.AfterCreation(t, by, f, func(l *lives.Life) {
			since := len(l.World.Events())
			l.File.Env++
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			canary := firstWith(l, since, world.Rebooted)
			l.Slowly("the canary soaks", func() bool { return !l.Progress().Until.IsZero() })
			l.World.Kill(canary)
			blockedBy(l, canary+": its node is not Ready")
			if f.OnlyReboots {
				l.Ichor("replace", lives.Demo, canary)
			}
			l.Slowly("the block ends", func() bool { return l.Idle() || l.Progress().Blocked == "" })
			l.WantEvents(since, world.Created, 1)
			endsUnblocked(l)
			if how := l.Differs(); how != "" {
				l.T.Fatal(how)
			}
		})
	}
}

// withLinks gives all worker nodes the link that secondLink names. New machines lack it.
func withLinks(l *lives.Life) {
	for _, name := range l.Names(lives.Workers) {
		l.World.SetLinks(name, live.Link{Name: "eth1"})
	}
}

// Settings that were healthy once can break nodes, too.
func TestRevertBreaksOneNodeHoweverOftenItIsTried(t *testing.T) {
	lives.AfterCreation(t, "a config", lives.File{Planes: 1, Max: 3, Network: secondLink, OnlyReboots: true}, func(l *lives.Life) {
		withLinks(l)
		l.File.Env++
		l.Ichor("apply", "-f", "-", "--yes")
		since := len(l.World.Events())
		l.File.Env--
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		first := firstWith(l, since, world.Rebooted)
		l.World.SetLinks(first, live.Link{Name: "eth1", Down: true})
		blockedBy(l, first+": its link eth1 is down")
		l.Cancel()

		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedBy(l, first+": its link eth1 is down")
		l.Say("The death of the node is no cure.")
		l.World.Kill(first)
		time.Sleep(8 * time.Minute)
		blockedBy(l, first)
		l.WantEvents(since, world.Staged, 1)
	})
}

func TestRevertByNewMachinesForgetsNoFault(t *testing.T) {
	lives.AfterCreation(t, "a flavor", lives.File{Planes: 1, Max: 3, Network: secondLink}, func(l *lives.Life) {
		withLinks(l)
		l.File.Flavor++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedBy(l, "eth1")
		l.Cancel()

		worse := l.Record().NodeBaselines[0].Node.Name
		l.File.Flavor--
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedBy(l, "eth1")
		left := l.Record().NodeBaselines
		if len(left) != 1 || slices.Contains(l.Names(lives.Workers), worse) {
			l.T.Fatalf("%s was to be replaced; the record has %+v", worse, left)
		}
		l.WantTexts("the status", l.Run("status", lives.Demo).Out, "skip-node "+lives.Demo+" "+left[0].Node.Name)

		l.Say("The block ends with the cure.")
		withLinks(l)
		l.Slowly("it ends", l.Idle)
		l.Succeeds()
	})
}
