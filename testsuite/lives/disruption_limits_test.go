package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Each change waits for its approval, then for its window, and then for the end of a pause that began meanwhile.
func TestEveryChangeAwaitsItsTurn(t *testing.T) {
	afterCreation(t, "one after the other", file{planes: 3, max: 3}, func(l *life) {
		f := l.file
		for _, change := range []func(){
			func() { f.planes = 1 },
			func() { f.env++ },
			func() { f.flavor = 1 },
		} {
			change()
			f.waits = forApproval + "\n    " + windowIn(3*time.Hour)
			since := l.applyDetached(f.String())
			l.wantNoneOf(since, disruptiveKinds...)
			p := l.person("status", demo)
			p.Waits = l.soon // the invariants do not know this file
			advice.Follow(l.t, p, "waits for approval of "+l.progress().Asks, remedy.Approve(demo))
			l.wantNoneOf(since, disruptiveKinds...)
			l.ichor("pause", demo)
			time.Sleep(10 * time.Minute)
			l.wantNoneOf(since, disruptiveKinds...)
			l.ichor("resume", demo)
			l.endsWithSizes(map[string]int{planes: 1, workers: 2})
			if len(l.world.Events()) == since {
				l.t.Fatal("nothing has changed")
			}
		}
	})
}

func TestDaemonSetsRestartInTheirTurn(t *testing.T) {
	afterCreation(t, "and nothing waits without any", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.waits = forApproval + "\n    " + windowIn(3*time.Hour)
		l.applyDetached(strings.Replace(f.String(), "controlPlane: {", "controlPlane: {namespaces: all, ", 1))
		l.endsWithSizes(nil)
		if l.world.ReservesControlPlanes() {
			l.t.Fatal("control planes are still reserved")
		}

		l.world.AddAgent()
		if a := l.runWith(f.String(), "plan", "-f", "-"); !strings.Contains(strings.Join(strings.Fields(a.out+a.errOut), " "), "and approval: "+world.Agent) {
			l.t.Errorf("the plan does not name the restart:\n%s%s", a.out, a.errOut)
		}
		waits := func(what string) {
			l.t.Helper()
			time.Sleep(10 * time.Minute)
			if l.says(what, "status", demo); l.world.AgentSkipsControlPlanes() || !l.world.ReservesControlPlanes() {
				l.t.Fatalf("%s: only the policy may be in force", what)
			}
		}
		l.applyDetached(f.String())
		waits("waits for approval of restart DaemonSets " + world.Agent)
		l.ichor("approve", demo)
		waits("maintenance window")
		opens := l.progress().Until
		l.ichor("pause", demo, "--reason", "incident")
		time.Sleep(time.Until(opens))
		waits("incident")
		l.ichor("resume", demo)
		if l.endsWithSizes(nil); !l.world.AgentSkipsControlPlanes() {
			l.t.Error("the DaemonSet has not changed")
		}
	})
}

func TestPauseStopsTheDeletionAfterADrain(t *testing.T) {
	afterCreation(t, "of worker nodes", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.flavor = 1
		since := l.applyDetached(f.String())
		l.soon("a new machine is created", func() bool { return len(l.machines(workers)) == 3 })
		l.ichor("pause", demo)
		l.wantNoneOf(since, disruptiveKinds...)
		l.says("the change that removes it is paused", "status", demo)
		l.world.Set(world.BudgetBlocks, true)
		l.ichor("resume", demo)
		l.pauseInDrain(workers)
		l.endsWithSizes(map[string]int{workers: 2})

		l.world.Set(world.BudgetBlocks, true)
		l.applyDetached(strings.Replace(f.String(), "max: 3, count: 2", "max: 1", 1))
		l.pauseInDrain(workers)
		l.endsWithSizes(map[string]int{workers: 1})
	})

	afterCreation(t, "of a control plane", file{planes: 3, max: 3}, func(l *life) {
		l.applyDetached(file{planes: 1, max: 3}.String())
		l.pauseInDrain(planes)
		l.endsWithSizes(map[string]int{planes: 1})
	})
}

func TestPausedChangeHoldsNoOtherReason(t *testing.T) {
	afterCreation(t, "a scale-down, and a node that a person names", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.flavor = 1
		l.applyDetached(f.String())
		l.soon("a new machine is created", func() bool { return len(l.machines(workers)) == 3 })
		l.ichor("pause", demo)
		time.Sleep(10 * time.Minute)
		held, since := l.progress().Nodes[0].Name, len(l.world.Events())
		l.cancel() // the pause outlives the run
		l.wantNoneOf(since, disruptiveKinds...)
		l.ichor("scale", demo+"/"+workers, "--to", "1")
		l.soon("the group has shrunk", func() bool { return len(l.machines(workers)) == 2 })
		l.ichor("scale", demo+"/"+workers, "--delete", held)
		l.soon("the named node is deleted", func() bool { return !l.exists(held) })
	})
}

func TestRotationIsPaused(t *testing.T) {
	f := newestTalos
	f.waits = forWindow + "\n    " + forEachNode
	afterCreation(t, "but waits for no window and no approval", f, func(l *life) {
		since := len(l.world.Events())
		l.ichor("rotate", demo, "kubernetes-ca", "--yes", "--detach")
		l.soon("a node has a new config", func() bool {
			return slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.Applied })
		})
		l.ichor("pause", demo, "--reason", "incident")
		l.wantNoneOf(len(l.world.Events()), world.Applied)
		l.says("incident", "status", demo)
		l.ichor("resume", demo)
		l.endsWithSizes(nil)
	})
}
