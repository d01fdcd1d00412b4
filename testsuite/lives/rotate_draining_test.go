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

		// A long pause just before its turn does not make it a node that has left.
		behind := func() int {
			return len(slices.DeleteFunc(l.machines(workers), func(m world.Machine) bool { return m.MachineToken != old[0] }))
		}
		l.soon("one worker node has the old token", func() bool { return behind() <= 1 })
		l.ichor("pause", demo)
		if time.Sleep(3 * time.Minute); behind() != 1 {
			l.t.Fatalf("%d worker nodes wait for the end of the pause", behind())
		}
		l.ichor("resume", demo)
		l.soon("the control plane has the new token", func() bool { return l.machines(planes)[0].MachineToken != old[0] })
		if behind() > 0 {
			l.t.Fatal("the node in its drain was left out")
		}
		l.endsWithSizes(nil)
		if now := l.machineTokens(); !cordoned() || len(now) != 1 || slices.Equal(now, old) {
			l.t.Fatalf("a node is in its drain: %t; the nodes have %d machine tokens, or the old one", cordoned(), len(now))
		}
	})
}
