package upgrades

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestRepairWhileAChangeWaits(t *testing.T) {
	lives.AfterCreation(t, "a worker node dies while the drain of another is blocked", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		draining, other := l.BlockDrain(0)
		l.Dies(other, l.World.Kill)
		l.Await("the dead node is replaced", func() bool { return !l.Exists(other) })
		if !l.Exists(draining) || l.Progress().Blocked == "" {
			l.T.Fatal("the repair has ended the blocked drain")
		}
		l.Heal()
		l.Ichor("resume", lives.Demo)
		l.Succeeds()
		if how := l.Unhealthy(); how != "" {
			l.T.Fatal(how)
		}
	})

	lives.AfterCreation(t, "that node has got the change", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		_, other := l.BlockDrain(1)
		l.Dies(other, l.World.Kill)
		l.Pass(30 * time.Minute)
		l.Says("has changed it, which may be the cause", "status", lives.Demo)
		l.Cancel()
		l.Ichor("replace", lives.Demo, other)
	})
}

func TestHigherMaxBesideAChangeThatWaits(t *testing.T) {
	lives.AfterCreation(t, "it is applied alone", lives.File{Planes: 1, Max: 2}, func(l *lives.Life) {
		alone := l.File
		alone.Max = 3
		both := alone
		both.Sysctl, both.Waits = 1, lives.ForApproval
		l.Deliver(both)
		l.Says("together with the node changes", "plan", "-f", "-")
		l.Await("the change asks", func() bool { return l.Progress().PendingApproval != "" })
		l.Cancel()
		l.File = alone
		l.Says("at once", "plan", "-f", "-")
		l.ApplyNow(alone)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
	})
}
