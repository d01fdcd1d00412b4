package recovery

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestRotationDuringThePauseOfChanges(t *testing.T) {
	lives.AfterCreation(t, "starts paused, and keeps that pause", lives.NewestTalos, func(l *lives.Life) {
		f := l.File
		f.Sysctl = 1
		l.ApplyDetached(f.String())
		l.Ichor("pause", lives.Demo)
		l.Ichor("cancel", lives.Demo)
		since := len(l.World.Events())
		l.Ichor("rotate", lives.Demo, "bootstrap-token", "--yes", "--detach")
		time.Sleep(10 * time.Minute)
		if got := l.Configured(since); len(got) > 0 || l.Record().Rotation != nil || l.Idle() {
			l.T.Fatalf("the rotation has not waited, and has changed %v: %s", got, l.Failure(l.Latest()))
		}
		l.Says("Changes stay paused", "resume", lives.Demo)
		l.EndsWithSizes(nil)
		if len(l.Configured(since)) == 0 || !l.Record().Pause.Active() {
			l.T.Fatalf("it has changed %v, and the pause is %+v", l.Configured(since), l.Record().Pause)
		}
	})
}
