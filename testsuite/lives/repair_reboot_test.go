package lives

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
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
		afterCreation(t, why, file{planes: 1, max: 3, onlyReboots: true}, func(l *life) {
			told := l.notify()
			node, since := l.names(workers)[0], len(l.world.Events())
			l.dies(node, func(name string) { tc.strike(l.world, name) })
			told(time.Hour, "RepairStopped begun")
			l.wantEvents(since, world.Rebooted, tc.reboots)
			l.wantEvents(since, world.Created, 0)
			l.wantEvents(since, world.Deleted, 0)
			advice.Follow(l.t, l.person("status", demo), why, remedy.Replace(demo, node))
		})
	}
}
