package lives

import "testing"

func TestPauseInTheFirstInstant(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.deliver(file{planes: 1, max: 3, sysctl: 1})
		l.ichor("pause", demo)
		l.ichor("resume", demo)
		l.succeeds()
	})
}
