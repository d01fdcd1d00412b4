package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRotationReachesANodeInItsDrain(t *testing.T) {
	afterCreation(t, "a pause holds it", newestTalos, func(l *life) {
		old, f := l.machineTokens(), l.file
		f.flavor = 1
		l.disturb()
		l.world.Set(world.BudgetBlocks, true)
		l.applyDetached(f.String())
		cordoned := func() bool {
			return slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Cordoned })
		}
		l.soon("a node is cordoned", cordoned)
		l.ichor("pause", demo)
		l.ichor("cancel", demo)
		l.world.Heal()
		l.ichor("rotate", demo, "machine-token", "--yes", "--detach")
		time.Sleep(time.Minute)
		if l.idle() {
			l.t.Fatal("the rotation has ended: " + l.failure(l.latest()))
		}
		l.ichor("resume", demo)
		l.endsWithSizes(nil)
		if now := l.machineTokens(); !cordoned() || len(now) != 1 || slices.Equal(now, old) {
			l.t.Fatalf("a node is in its drain: %t; the nodes have %d machine tokens, or the old one", cordoned(), len(now))
		}
	})
}
