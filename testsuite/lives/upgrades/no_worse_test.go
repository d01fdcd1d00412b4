package upgrades

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestCanaryThatDiesInItsSoakStopsTheChange(t *testing.T) {
	f := lives.File{Planes: 1, Max: 3, Waits: strings.Replace(lives.ForSoak, "1h", "5m", 1), OnlyReboots: true}
	lives.AfterCreation(t, "a config", f, func(l *lives.Life) {
		since := len(l.World.Events())
		l.File.Env++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Slowly("the canary soaks", func() bool { return !l.Progress().Until.IsZero() })
		events := l.World.Events()[since:]
		canary := events[slices.IndexFunc(events, func(e world.Event) bool { return e.Kind == world.Rebooted })].Machine
		l.World.Kill(canary)
		l.Slowly("it is blocked", func() bool { return strings.Contains(l.Progress().Blocked, canary+": its node is not Ready") })
		l.WantEvents(since, world.Rebooted, 1)
		l.Ichor("skip-node", lives.Demo, canary)
		l.Slowly("the other node has its turn", func() bool { return len(l.Progress().State.Upgraded) == 2 || l.Idle() })
		l.WantEvents(since, world.Rebooted, 2)
	})
}

// What a soak has brought to light outlives the run. It ends with its cause, or when people accept it.
func TestAddonThatCrashesInASoakStopsTheChange(t *testing.T) {
	for _, way := range []string{"it recovers", "it is accepted", "the canary goes", "a new spec changes it"} {
		f := lives.File{Planes: 1, Max: 3, Waits: strings.Replace(lives.ForSoak, "1h", "5m", 1)}
		lives.AfterCreation(t, way, f, func(l *lives.Life) {
			l.ProvideChart()
			f.Addon++
			l.ApplyNow(f)
			since := len(l.World.Events())
			blocked := func() bool { return strings.Contains(l.Progress().Blocked, "addon shop: ") }
			l.File.Env++
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			l.Slowly("the canary soaks", func() bool { return !l.Progress().Until.IsZero() })
			l.World.CrashAddon(lives.Demo, "shop")
			l.Slowly("it is blocked", blocked)
			l.Cancel()
			canary := l.Record().Soak.Canary
			if way == "the canary goes" {
				l.Dies(canary, l.World.Vanish)
				l.Slowly("it is replaced", func() bool {
					all := l.Machines(lives.Workers)
					return len(all) == 2 && all[0].Ready && all[1].Ready
				})
				time.Sleep(time.Minute)
			}
			l.File.Addon += lives.When(way == "a new spec changes it", 1)
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			if way != "a new spec changes it" {
				l.Slowly("the next run is blocked", blocked)
				l.WantEvents(since, world.Rebooted, 1)
				l.WantTexts("the status", l.Run("status", lives.Demo).Out, "ichor skip-node demo "+canary)
			}
			switch way {
			case "it recovers":
				l.World.CrashAddon(lives.Demo, "")
			case "it is accepted", "the canary goes":
				l.Ichor("skip-node", lives.Demo, canary)
			}
			l.Slowly("the other node has its turn", func() bool { return len(l.Progress().State.Upgraded) > 0 || l.Idle() })
			l.WantEvents(since, world.Rebooted, 2)
			if skipped := l.Progress().State.Skipped; len(skipped) > 0 {
				l.T.Errorf("%v are skipped", skipped)
			}
		})
	}
}

func TestFaultFromBeforeTheCanaryHoldsUpNoSoak(t *testing.T) {
	f := lives.File{Planes: 3, Max: 3, Waits: strings.Replace(lives.ForSoak, "1h", "5m", 1)}
	lives.AfterCreation(t, "an API server", f, func(l *lives.Life) {
		since, plane := len(l.World.Events()), l.Names(lives.Planes)[0]
		l.World.RefuseWrites(plane, true)
		time.Sleep(10 * time.Minute)
		l.WantTexts("the status", l.Run("status", lives.Demo).Out, "control plane "+plane+" runs, but its API server does not work")
		l.File.Env++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Slowly("the change ends", l.Idle)
		l.WantEvents(since, world.Rebooted, 2)
	})
}
