package changes

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// startsAgain requires that Ichor starts stopped machines within a quarter of an hour.
func startsAgain(l *lives.Life, nodes ...string) {
	l.T.Helper()
	if !l.Within(15*time.Minute, func() bool { return !slices.ContainsFunc(nodes, func(n string) bool { return !l.IsReady(n) }) }) {
		l.T.Fatalf("not all of %s are started", nodes)
	}
	l.Pass(3 * time.Minute)
}

func TestRepairStartsStoppedMachines(t *testing.T) {
	lives.AfterCreation(t, "once, and keeps their data", lives.File{Planes: 1, Max: 3, Stores: lives.Workers}, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		for _, node := range all {
			l.Dies(node, l.World.SwitchOff)
		}
		l.LosingResults([]string{"StartStoppedMachine"}, func() { startsAgain(l, all...); l.Pass(5 * time.Minute) })

		l.World.SwitchOff(all[0])
		l.Pass(45 * time.Minute)
		if l.WantEvents(0, world.Deleted, 0); l.IsReady(all[0]) {
			l.T.Fatal("it is started again")
		}
		l.Says(string(remedy.StartMachine()), "status", lives.Demo)
		l.Says(lives.StoreVolume, "status", lives.Demo)
	})

	lives.AfterCreation(t, "a control plane", lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
		node := l.Names(lives.Planes)[0]
		l.Dies(node, l.World.SwitchOff)
		startsAgain(l, node)
		l.WantEvents(0, world.Deleted, 0)
	})

	for _, paused := range []string{lives.Demo, lives.Demo + "/" + lives.Workers} {
		lives.AfterCreation(t, "after the pause of "+paused, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			node := l.Names(lives.Workers)[0]
			l.Ichor("pause", paused)
			l.Dies(node, l.World.SwitchOff)
			l.Pass(45 * time.Minute)
			if l.WantEvents(0, world.Deleted, 0); l.IsReady(node) {
				l.T.Fatal("it is started during the pause")
			}
			l.Ichor("resume", paused)
			startsAgain(l, node)
		})
	}
}
