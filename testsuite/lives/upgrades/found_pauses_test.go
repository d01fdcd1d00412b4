package upgrades

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestPauseStopsRestartsThatWaitForABudget(t *testing.T) {
	const daemons = 3
	lives.AfterCreation(t, "of a rotation", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.World.AddStorageDaemons(daemons)
		l.Ichor("rotate", lives.Demo, "kubernetes-ca", "--yes", "--detach")
		l.Soon("one has restarted", func() bool { return l.World.DaemonRestarts() == 1 })
		l.Ichor("pause", lives.Demo)
		time.Sleep(10 * time.Minute)
		if got := l.World.DaemonRestarts(); got != 1 {
			l.T.Fatalf("%d workloads have restarted during the pause", got-1)
		}
		l.Says("paused", "status", lives.Demo)
		l.Ichor("resume", lives.Demo)
		l.EndsWithSizes(nil)
		if got := l.World.DaemonRestarts(); got != daemons {
			l.T.Fatalf("%d restarts of %d workloads", got, daemons)
		}
	})
}
