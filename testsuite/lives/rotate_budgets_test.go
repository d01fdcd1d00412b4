package lives

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The restarts together take longer than any deadline. A budget that stays closed blocks the rotation before the old CA is refused.
func TestRotationWaitsForBudgets(t *testing.T) {
	const daemons = 8
	afterCreation(t, "blocked, cancelled and continued", file{planes: 1, max: 3}, func(l *life) {
		l.world.AddStorageDaemons(daemons)
		l.disturb()
		l.ichor("rotate", demo, "kubernetes-ca", "--yes", "--detach")
		l.await("two have restarted", func() bool { return l.world.DaemonRestarts() == 2 })
		l.world.Set(world.BudgetBlocks, true)
		l.pass(35 * time.Minute)
		if text := l.run("status", demo).out; !strings.Contains(text, "ceph/osd-2 waits for PodDisruptionBudget") || !strings.Contains(text, "ichor resume") {
			l.t.Fatalf("the status does not name the budget:\n%s", text)
		}
		l.cancel()
		if r := l.record().Rotation; r == nil || r.ControlPlanes != cluster.RotationUse {
			l.t.Fatalf("the rotation is %+v", r)
		}
		l.world.Heal()
		l.ichor("rotate", demo, "kubernetes-ca", "--yes")
		if got := l.world.DaemonRestarts(); got != daemons {
			l.t.Fatalf("%d restarts of %d workloads", got, daemons)
		}
	})
}
