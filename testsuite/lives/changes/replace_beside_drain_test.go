package changes

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The upgrade has changed all control planes before it drains the first worker node.
func TestControlPlaneIsRepairedBesideABlockedDrain(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
		l.File.Talos, l.Forecast = 1, nil
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Soon("the control planes are upgraded", func() bool {
			return !slices.ContainsFunc(l.Machines(lives.Planes), func(m world.Machine) bool { return m.Talos != lives.TalosVersions[1] })
		})
		lives.Lasting(world.BudgetBlocks)(l)
		l.Await("a drain is blocked", func() bool { return l.Progress().Blocked != "" })
		l.Says("is busy or blocked", "replace", lives.Demo, l.Names(lives.Workers)[1])
		wantReplaced(l, losePlane(l))
		if l.Progress().Blocked == "" {
			l.T.Fatal("the repair has ended the blocked drain")
		}
		l.Heal()
		l.Ichor("resume", lives.Demo)
		l.Finishes()
	})
}
