package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// applySays applies the newest file, watches the run after a while, and checks the exit code and the output.
func applySays(l *lives.Life, after time.Duration, code int, want ...string) {
	l.T.Helper()
	l.Ichor("apply", "-f", "-", "--yes", "--detach")
	time.Sleep(after)
	a := l.Tell("watch", lives.Demo)
	for _, text := range want {
		if !strings.Contains(a.Out+a.ErrOut, text) {
			l.T.Errorf("the output lacks %q", text)
		}
	}
	if a.Code != code || l.T.Failed() {
		l.T.Fatalf("exit code %d, want %d:\n%s%s", a.Code, code, a.Out, a.ErrOut)
	}
	if broken := l.World.Violations(); len(broken) > 0 {
		l.T.Fatal(broken)
	}
}

// forGood is the number of boots in which a machine hangs that no restart helps.
const forGood = 99

// wantRemedies wants so many restarts and deletions since an event.
func wantRemedies(l *lives.Life, since, restarts, deletions int) {
	l.T.Helper()
	l.WantEvents(since, world.Restarted, restarts)
	l.WantEvents(since, world.Deleted, deletions)
}

func TestFirstBootHangs(t *testing.T) {
	for name, tc := range map[string]struct {
		planes int
		group  string
	}{
		"the only control plane": {1, lives.Planes},
		"one of three":           {3, lives.Planes},
		"a worker node":          {1, lives.Workers},
	} {
		lives.BeforeCreation(t, name+" is restarted", func(l *lives.Life) {
			l.File = lives.File{Planes: tc.planes, Max: 3}
			l.World.HangAtBoot("-"+tc.group+"-", 1)
			applySays(l, 3*time.Minute, 0, "restarted: Talos did not answer")
			l.WantWhole()
			wantRemedies(l, 0, 1, 0)
		})
		lives.BeforeCreation(t, name+" is replaced", func(l *lives.Life) {
			l.File = lives.File{Planes: tc.planes, Max: 3}
			l.World.HangAtBoot("-"+tc.group+"-", forGood)
			applySays(l, 9*time.Minute, 0, "which did not answer even after a restart")
			l.WantWhole()
			wantRemedies(l, 0, 1, 1)
		})
	}
}

func TestFirstBootHangsLater(t *testing.T) {
	lives.AfterCreation(t, "each new machine of a cluster", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		hangs := func(group string, deletions int, story func()) {
			since := len(l.World.Events())
			l.Disturb()
			clear(l.Floor)
			l.World.HangAtBoot("-"+group+"-", forGood)
			story()
			l.WantWhole()
			wantRemedies(l, since, 1, deletions)
		}
		hangs(lives.Workers, 1, func() {
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
			l.Pass(time.Minute)
		})
		hangs(lives.Planes, 1, func() {
			l.File.Planes = 3
			l.Detached("apply", "-f", "-", "--yes")
		})
		hangs(lives.Planes, 2, func() {
			l.LosingResults([]string{"WatchBoot", "RestartSilentMachine", "RemoveEtcdMember", "ReplaceMember"}, func() {
				l.Detached("replace", lives.Demo, l.Machines(lives.Planes)[0].Name)
			})
		})
		hangs(lives.Planes, 2, func() {
			l.Ichor("backup", lives.Demo)
			for _, m := range l.Machines(lives.Planes)[:2] {
				l.Dies(m.Name, l.World.Vanish)
			}
			l.RestoreEtcd()
		})
	})
}

func TestWorkerNodeNeverComes(t *testing.T) {
	lives.BeforeCreation(t, "the control plane stays", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3}
		const lacks = `cluster "demo" is ready, but lacks 1 worker node`
		l.World.HangAtBoot("-"+lives.Workers+"-", 0, forGood, forGood, forGood, forGood)
		applySays(l, 19*time.Minute, 1, "2 of 3 nodes", lacks, "group worker: demo-worker-",
			"even after a restart", "console", "adminCIDRs", "ichor apply -f FILE")
		wantRemedies(l, 0, 2, 2)
		if a := l.Run("status", lives.Demo); !strings.Contains(a.Out, "even after a restart") || l.Record().Phase != cluster.PhaseReady {
			l.T.Errorf("the phase is %s, and the status:\n%s", l.Record().Phase, a.Out)
		}
		applySays(l, 13*time.Minute, 1, lacks)
		l.World.HangAtBoot("")
		l.Detached("apply", "-f", "-", "--yes")
		l.WantWhole()

		l.Say("No worker node joins the recovered cluster.")
		l.Ichor("backup", lives.Demo)
		l.Delete()
		l.World.HangAtBoot("-"+lives.Workers+"-", forGood, forGood, forGood, forGood)
		watched := make(chan lives.Answer, 1)
		time.AfterFunc(20*time.Minute, func() { watched <- l.Run("watch", lives.Demo) })
		for _, a := range []lives.Answer{l.Tell("recover", lives.Demo, "--yes"), <-watched} {
			if a.Code != 1 || !strings.Contains(a.ErrOut, "lacks 2 worker nodes") {
				l.T.Fatalf("exit code %d:\n%s%s", a.Code, a.Out, a.ErrOut)
			}
		}
		l.Await("the group has tried again by itself", func() bool { return len(l.Machines(lives.Workers)) == 2 && l.Unhealthy() == "" })
	})
}

// Silence costs a bounded number of machines, and none that has a node.
func TestUnreachableMachines(t *testing.T) {
	lives.BeforeCreation(t, "control plane", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, Private: true}
		l.World.Set(world.NoRoute, true)
		const exitNotReady = 6
		applySays(l, 18*time.Minute, exitNotReady, "even after a restart", "Talos does not start", "the route to private nodes",
			"all created resources were removed")
		l.WantEvents(0, world.Created, 4)
		wantRemedies(l, 0, 2, 4)
	})
	lives.AfterCreation(t, "worker node", lives.File{Planes: 1, Max: 3, Private: true}, func(l *lives.Life) {
		l.Disturb()
		l.World.Set(world.NoRoute, true)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		l.Pass(10 * time.Minute)
		wantRemedies(l, 0, 0, 0)
	})
}

// A control plane that Ichor cannot reach joins etcd by itself. Its member must not outlive its machine.
func TestSilentMemberOfEtcd(t *testing.T) {
	lives.BeforeCreation(t, "in a creation, and as a replacement", func(l *lives.Life) {
		l.File = lives.File{Planes: 3, Max: 3}
		leavesEtcdFirst(l, "apply", "-f", "-", "--yes")
		leavesEtcdFirst(l, "replace", lives.Demo, l.Machines(lives.Planes)[0].Name)
	})
	lives.AfterCreation(t, "the second of two voters stays", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.File.Planes = 3
		since := len(l.World.Events())
		l.World.CutOff("-" + lives.Planes + "-")
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		time.Sleep(15 * time.Minute)
		silent, fate := firstControlPlane(l, since)
		if !slices.Equal(fate, []world.Kind{world.Created, world.MemberAdded}) || !l.World.Quorum(lives.Demo) {
			l.T.Fatalf("%s was %v; etcd has quorum: %t", silent, fate, l.World.Quorum(lives.Demo))
		}
	})
}

// leavesEtcdFirst runs an operation whose first new control plane is cut off. Once that has joined etcd, the quorum has to last.
func leavesEtcdFirst(l *lives.Life, args ...string) {
	l.T.Helper()
	since := len(l.World.Events())
	l.World.CutOff("-" + lives.Planes + "-")
	l.Ichor(append(args, "--detach")...)
	var silent, note string
	var fate []world.Kind
	for end := time.Now().Add(time.Hour); l.Busy() && time.Now().Before(end); time.Sleep(5 * time.Second) {
		if silent, fate = firstControlPlane(l, since); slices.Contains(fate, world.MemberAdded) && !l.World.Quorum(lives.Demo) {
			l.T.Fatalf("etcd has no quorum after %s was %v", silent, fate)
		}
		if note == "" && slices.Contains(fate, world.Deleted) {
			for _, m := range l.StatusOfGroup(lives.Planes).Members {
				note += m.BootNote
			}
		}
	}
	l.Succeeds()
	if !strings.Contains(note, "its restart was refused") {
		l.T.Errorf("%s was not restarted, and its replacement has the note %q", silent, note)
	}
	if want := []world.Kind{world.Created, world.MemberAdded, world.MemberRemoved, world.Deleted}; !slices.Equal(fate, want) {
		l.T.Fatalf("%s was %v, want %v", silent, fate, want)
	}
	l.WantWhole()
}

// firstControlPlane returns the first one that was created since an event, and what has happened to it.
func firstControlPlane(l *lives.Life, since int) (name string, fate []world.Kind) {
	for _, e := range l.World.Events()[since:] {
		if name == "" && e.Kind == world.Created && lives.GroupOf(e.Machine) == lives.Planes {
			name = e.Machine
		}
		if e.Machine == name {
			fate = append(fate, e.Kind)
		}
	}
	return name, fate
}
