package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRotationReachesANodeInItsDrain(t *testing.T) {
	lives.AfterCreation(t, "a pause holds it", lives.NewestTalos, func(l *lives.Life) {
		old, f := l.MachineTokens(), l.File
		f.Flavor = 1
		l.Disturb()
		l.World.Set(world.BudgetBlocks, true)
		l.ApplyDetached(f.String())
		cordoned := func() bool {
			return slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Cordoned })
		}
		l.Soon("a node is cordoned", cordoned)
		l.Ichor("pause", lives.Demo)
		l.Ichor("cancel", lives.Demo)
		l.World.Heal()
		l.Ichor("rotate", lives.Demo, "machine-token", "--yes", "--detach")
		time.Sleep(time.Minute)
		if l.Idle() {
			l.T.Fatal("the rotation has ended: " + l.Failure(l.Latest()))
		}
		l.Ichor("resume", lives.Demo)

		// A long pause just before its turn does not make it a node that has left.
		behind := func() int {
			return len(slices.DeleteFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.MachineToken != old[0] }))
		}
		l.Soon("one worker node has the old token", func() bool { return behind() <= 1 })
		l.Ichor("pause", lives.Demo)
		if time.Sleep(3 * time.Minute); behind() != 1 {
			l.T.Fatalf("%d worker nodes wait for the end of the pause", behind())
		}
		l.Ichor("resume", lives.Demo)
		l.Soon("the control plane has the new token", func() bool { return l.Machines(lives.Planes)[0].MachineToken != old[0] })
		if behind() > 0 {
			l.T.Fatal("the node in its drain was left out")
		}
		l.EndsWithSizes(nil)
		if now := l.MachineTokens(); !cordoned() || len(now) != 1 || slices.Equal(now, old) {
			l.T.Fatalf("a node is in its drain: %t; the nodes have %d machine tokens, or the old one", cordoned(), len(now))
		}
	})
}
