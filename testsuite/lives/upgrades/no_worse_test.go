package upgrades

import (
	"slices"
	"strings"
	"testing"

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
	for _, way := range []string{"it recovers", "it is accepted"} {
		f := lives.File{Planes: 1, Max: 3, Addon: 1, Waits: strings.Replace(lives.ForSoak, "1h", "5m", 1)}
		lives.AfterCreation(t, way, f, func(l *lives.Life) {
			since := len(l.World.Events())
			blocked := func() bool { return strings.Contains(l.Progress().Blocked, "addon shop: ") }
			l.File.Env++
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			l.Slowly("the canary soaks", func() bool { return !l.Progress().Until.IsZero() })
			l.World.CrashAddon(lives.Demo, "shop")
			l.Slowly("it is blocked", blocked)
			l.Cancel()
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			l.Slowly("the next run is blocked", blocked)
			l.WantEvents(since, world.Rebooted, 1)

			if way == "it recovers" {
				l.World.CrashAddon(lives.Demo, "")
			} else {
				l.Ichor("skip-node", lives.Demo, l.Record().Soak.Canary)
			}
			l.Slowly("the other node has its turn", func() bool { return len(l.Progress().State.Upgraded) > 0 || l.Idle() })
			l.WantEvents(since, world.Rebooted, 2)
		})
	}
}
