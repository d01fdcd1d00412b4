package lives

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The upgrade has changed all control planes before it drains the first worker node.
func TestControlPlaneIsRepairedBesideABlockedDrain(t *testing.T) {
	byHand(t, file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
		l.file.talos, l.forecast = 1, nil
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		l.soon("the control planes are upgraded", func() bool {
			return !slices.ContainsFunc(l.machines(planes), func(m world.Machine) bool { return m.Talos != talosVersions[1] })
		})
		lasting(world.BudgetBlocks)(l)
		l.await("a drain is blocked", func() bool { return l.progress().Blocked != "" })
		l.says("is busy or blocked", "replace", demo, l.names(workers)[1])
		l.wantReplaced(l.losePlane())
		if l.progress().Blocked == "" {
			l.t.Fatal("the repair has ended the blocked drain")
		}
		l.heal()
		l.ichor("resume", demo)
		l.finishes()
	})
}
