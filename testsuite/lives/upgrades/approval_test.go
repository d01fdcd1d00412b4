package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestApprovalNamesItsStep(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 1, Max: 3, Kubernetes: 1, Waits: lives.ForApproval})
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		step := l.Progress().PendingApproval
		for range 2 { // a repeated request gets the same answer
			if a := l.Run("approve", lives.Demo, "--request-id", "once"); a.Code != 0 || !strings.Contains(a.Out, "approved: "+step) {
				l.T.Fatalf("ichor approve exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
			}
		}
		l.Succeeds()
	})
}
