package changes

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestPauseInTheFirstInstant(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 1, Max: 3, Sysctl: 1})
		l.Ichor("pause", lives.Demo)
		l.Ichor("resume", lives.Demo)
		l.Succeeds()
	})
}
