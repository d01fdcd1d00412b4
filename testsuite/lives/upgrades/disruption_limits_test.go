package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Each change waits for its approval, then for its window, and then for the end of a pause that began meanwhile.
func TestEveryChangeAwaitsItsTurn(t *testing.T) {
	lives.AfterCreation(t, "one after the other", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		f := l.File
		for _, change := range []func(){
			func() { f.Planes = 1 },
			func() { f.Env++ },
			func() { f.Flavor = 1 },
		} {
			change()
			f.Waits = lives.ForApproval + "\n    " + lives.WindowIn(3*time.Hour)
			since := l.ApplyDetached(f.String())
			l.WantNoneOf(since, lives.DisruptiveKinds...)
			p := l.Person("status", lives.Demo)
			p.Waits = l.Soon // the invariants do not know this file
			advice.Follow(l.T, p, "waits for approval of "+l.Progress().PendingApproval, remedy.Approve(lives.Demo))
			l.WantNoneOf(since, lives.DisruptiveKinds...)
			l.Ichor("pause", lives.Demo)
			time.Sleep(10 * time.Minute)
			l.WantNoneOf(since, lives.DisruptiveKinds...)
			l.Ichor("resume", lives.Demo)
			l.EndsWithSizes(map[string]int{lives.Planes: 1, lives.Workers: 2})
			if len(l.World.Events()) == since {
				l.T.Fatal("nothing has changed")
			}
		}
	})
}

func TestDaemonSetsRestartInTheirTurn(t *testing.T) {
	lives.AfterCreation(t, "and nothing waits without any", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Waits = lives.ForApproval + "\n    " + lives.WindowIn(3*time.Hour)
		l.ApplyDetached(strings.Replace(f.String(), "controlPlane: {", "controlPlane: {namespaces: all, ", 1))
		l.EndsWithSizes(nil)
		if l.World.ReservesControlPlanes() {
			l.T.Fatal("control planes are still reserved")
		}

		l.World.AddAgent()
		if a := l.RunWith(f.String(), "plan", "-f", "-"); !strings.Contains(strings.Join(strings.Fields(a.Out+a.ErrOut), " "), "and approval: "+world.Agent) {
			l.T.Errorf("the plan does not name the restart:\n%s%s", a.Out, a.ErrOut)
		}
		waits := func(what string) {
			l.T.Helper()
			time.Sleep(10 * time.Minute)
			if l.Says(what, "status", lives.Demo); l.World.AgentSkipsControlPlanes() || !l.World.ReservesControlPlanes() {
				l.T.Fatalf("%s: only the policy may be in force", what)
			}
		}
		l.ApplyDetached(f.String())
		waits("waits for approval of restart DaemonSets " + world.Agent)
		l.Ichor("approve", lives.Demo)
		waits("maintenance window")
		opens := l.Progress().Until
		l.Ichor("pause", lives.Demo, "--reason", "incident")
		time.Sleep(time.Until(opens))
		waits("incident")
		l.Ichor("resume", lives.Demo)
		if l.EndsWithSizes(nil); !l.World.AgentSkipsControlPlanes() {
			l.T.Error("the DaemonSet has not changed")
		}
	})
}

func TestPauseStopsTheDeletionAfterADrain(t *testing.T) {
	lives.AfterCreation(t, "of worker nodes", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Flavor = 1
		since := l.ApplyDetached(f.String())
		l.Soon("a new machine is created", func() bool { return len(l.Machines(lives.Workers)) == 3 })
		l.Ichor("pause", lives.Demo)
		l.WantNoneOf(since, lives.DisruptiveKinds...)
		l.Says("the change that removes it is paused", "status", lives.Demo)
		l.World.Set(world.BudgetBlocks, true)
		l.Ichor("resume", lives.Demo)
		l.PauseInDrain(lives.Workers)
		l.EndsWithSizes(map[string]int{lives.Workers: 2})

		l.World.Set(world.BudgetBlocks, true)
		l.ApplyDetached(strings.Replace(f.String(), "max: 3, count: 2", "max: 1", 1))
		l.PauseInDrain(lives.Workers)
		l.EndsWithSizes(map[string]int{lives.Workers: 1})
	})

	lives.AfterCreation(t, "of a control plane", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		l.ApplyDetached(lives.File{Planes: 1, Max: 3}.String())
		l.PauseInDrain(lives.Planes)
		l.EndsWithSizes(map[string]int{lives.Planes: 1})
	})
}

func TestPausedChangeHoldsNoOtherReason(t *testing.T) {
	lives.AfterCreation(t, "a scale-down, and a node that a person names", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Flavor = 1
		l.ApplyDetached(f.String())
		l.Soon("a new machine is created", func() bool { return len(l.Machines(lives.Workers)) == 3 })
		l.Ichor("pause", lives.Demo)
		time.Sleep(10 * time.Minute)
		held, since := l.Progress().Nodes[0].Name, len(l.World.Events())
		l.Cancel() // the pause outlives the run
		l.WantNoneOf(since, lives.DisruptiveKinds...)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "1")
		l.Soon("the group has shrunk", func() bool { return len(l.Machines(lives.Workers)) == 2 })
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--delete", held)
		l.Soon("the named node is deleted", func() bool { return !l.Exists(held) })
	})
}

func TestRotationIsPaused(t *testing.T) {
	f := lives.NewestTalos
	f.Waits = lives.ForWindow + "\n    " + lives.ForEachNode
	lives.AfterCreation(t, "but waits for no window and no approval", f, func(l *lives.Life) {
		since := len(l.World.Events())
		l.Ichor("rotate", lives.Demo, "kubernetes-ca", "--yes", "--detach")
		l.Soon("a node has a new config", func() bool {
			return slices.ContainsFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == world.Applied })
		})
		l.Ichor("pause", lives.Demo, "--reason", "incident")
		l.WantNoneOf(len(l.World.Events()), world.Applied)
		l.Says("incident", "status", lives.Demo)
		l.Ichor("resume", lives.Demo)
		l.EndsWithSizes(nil)
	})
}
