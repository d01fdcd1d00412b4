package lives

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestReplacedControlPlaneIsDrained(t *testing.T) {
	afterCreation(t, "within its budget", file{planes: 3, max: 3}, func(l *life) {
		all, since := l.names(planes), len(l.world.Events())
		l.world.RunPod(all[0])
		l.disturb()
		lasting(world.BudgetBlocks)(l)
		l.ichor("replace", demo, all[0], "--detach")
		l.pass(15 * time.Minute)
		l.says("drain node "+all[0], "status", demo)
		l.wantEvents(since, world.MemberRemoved, 0)
		l.cancel()
		l.wantServing(planes, all...)

		l.heal()
		l.floor[planes]--
		l.ichor("replace", demo, all[0])
		l.wantEvents(since, world.Evicted, 1)
		l.wantGroupOfPlanesWithout(all[0])
	})
}
