package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// isReady reports whether the node with a name is.
func (l *life) isReady(node string) bool {
	return slices.ContainsFunc(l.ownMachines(), func(m world.Machine) bool { return m.Name == node && m.Ready })
}

// startsAgain requires that Ichor starts stopped machines within a quarter of an hour.
func (l *life) startsAgain(nodes ...string) {
	l.t.Helper()
	if !l.within(15*time.Minute, func() bool { return !slices.ContainsFunc(nodes, func(n string) bool { return !l.isReady(n) }) }) {
		l.t.Fatalf("not all of %s are started", nodes)
	}
	l.pass(3 * time.Minute)
}

func TestRepairStartsStoppedMachines(t *testing.T) {
	afterCreation(t, "once, and keeps their data", file{planes: 1, max: 3, stores: workers}, func(l *life) {
		all := l.names(workers)
		for _, node := range all {
			l.dies(node, l.world.SwitchOff)
		}
		l.losingResults([]string{"StartStoppedMachine"}, func() { l.startsAgain(all...); l.pass(5 * time.Minute) })

		l.world.SwitchOff(all[0])
		l.pass(45 * time.Minute)
		if l.wantEvents(0, world.Deleted, 0); l.isReady(all[0]) {
			l.t.Fatal("it is started again")
		}
		l.says(string(remedy.StartMachine()), "status", demo)
		l.says(storeVolume, "status", demo)
	})

	afterCreation(t, "a control plane", file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
		node := l.names(planes)[0]
		l.dies(node, l.world.SwitchOff)
		l.startsAgain(node)
		l.wantEvents(0, world.Deleted, 0)
	})

	for _, paused := range []string{demo, demo + "/" + workers} {
		afterCreation(t, "after the pause of "+paused, file{planes: 1, max: 3}, func(l *life) {
			node := l.names(workers)[0]
			l.ichor("pause", paused)
			l.dies(node, l.world.SwitchOff)
			l.pass(45 * time.Minute)
			if l.wantEvents(0, world.Deleted, 0); l.isReady(node) {
				l.t.Fatal("it is started during the pause")
			}
			l.ichor("resume", paused)
			l.startsAgain(node)
		})
	}
}
