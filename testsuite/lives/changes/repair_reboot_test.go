package changes

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRepairOnlyReboots(t *testing.T) {
	for why, tc := range map[string]struct {
		strike  func(*world.World, string)
		reboots int
	}{
		"a reboot did not help":           {(*world.World).BreakKubelet, 1},
		"its machine API does not answer": {(*world.World).Kill, 0},
	} {
		lives.AfterCreation(t, why, lives.File{Planes: 1, Max: 3, OnlyReboots: true}, func(l *lives.Life) {
			told := l.Notify()
			node, since := l.Names(lives.Workers)[0], len(l.World.Events())
			l.Dies(node, func(name string) { tc.strike(l.World, name) })
			told(time.Hour, "RepairStopped begun")
			l.WantEvents(since, world.Rebooted, tc.reboots)
			l.WantEvents(since, world.Created, 0)
			l.WantEvents(since, world.Deleted, 0)
			advice.Follow(l.T, l.Person("status", lives.Demo), why, remedy.Replace(lives.Demo, node))
		})
	}
}
