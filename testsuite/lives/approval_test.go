package lives

import (
	"strings"
	"testing"
)

func TestApprovalNamesItsStep(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.deliver(file{planes: 1, max: 3, kubernetes: 1, waits: forApproval})
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		step := l.progress().Asks
		for range 2 { // a repeated request gets the same answer
			if a := l.run("approve", demo, "--request-id", "once"); a.code != 0 || !strings.Contains(a.out, "approved: "+step) {
				l.t.Fatalf("ichor approve exits with %d:\n%s%s", a.code, a.out, a.errOut)
			}
		}
		l.succeeds()
	})
}
