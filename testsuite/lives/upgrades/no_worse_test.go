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
