package lives

import (
	"testing"
	"time"
)

func TestPauseStopsRestartsThatWaitForABudget(t *testing.T) {
	const daemons = 3
	afterCreation(t, "of a rotation", file{planes: 1, max: 3}, func(l *life) {
		l.world.AddStorageDaemons(daemons)
		l.ichor("rotate", demo, "kubernetes-ca", "--yes", "--detach")
		l.soon("one has restarted", func() bool { return l.world.DaemonRestarts() == 1 })
		l.ichor("pause", demo)
		time.Sleep(10 * time.Minute)
		if got := l.world.DaemonRestarts(); got != 1 {
			l.t.Fatalf("%d workloads have restarted during the pause", got-1)
		}
		l.says("paused", "status", demo)
		l.ichor("resume", demo)
		l.endsWithSizes(nil)
		if got := l.world.DaemonRestarts(); got != daemons {
			l.t.Fatalf("%d restarts of %d workloads", got, daemons)
		}
	})
}
