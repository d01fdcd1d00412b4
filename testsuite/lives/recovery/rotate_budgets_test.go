package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The restarts together take longer than any deadline. A budget that stays closed blocks the rotation before the old CA is refused.
func TestRotationWaitsForBudgets(t *testing.T) {
	const daemons = 8
	lives.AfterCreation(t, "blocked, cancelled and continued", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.World.AddStorageDaemons(daemons)
		l.Disturb()
		l.Ichor("rotate", lives.Demo, "kubernetes-ca", "--yes", "--detach")
		l.Await("two have restarted", func() bool { return l.World.DaemonRestarts() == 2 })
		l.World.Set(world.BudgetBlocks, true)
		l.Pass(35 * time.Minute)
		if text := l.Run("status", lives.Demo).Out; !strings.Contains(text, "ceph/osd-2 waits for PodDisruptionBudget") || !strings.Contains(text,
			"ichor resume") {
			l.T.Fatalf("the status does not name the budget:\n%s", text)
		}
		l.Cancel()
		if r := l.Record().Rotation; r == nil || r.ControlPlanes != cluster.RotationUse {
			l.T.Fatalf("the rotation is %+v", r)
		}
		l.World.Heal()
		l.Ichor("rotate", lives.Demo, "kubernetes-ca", "--yes")
		if got := l.World.DaemonRestarts(); got != daemons {
			l.T.Fatalf("%d restarts of %d workloads", got, daemons)
		}
	})
}
