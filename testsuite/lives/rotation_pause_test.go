package lives

import (
	"testing"
	"time"
)

func TestRotationDuringThePauseOfChanges(t *testing.T) {
	afterCreation(t, "starts paused, and keeps that pause", newestTalos, func(l *life) {
		f := l.file
		f.sysctl = 1
		l.applyDetached(f.String())
		l.ichor("pause", demo)
		l.ichor("cancel", demo)
		since := len(l.world.Events())
		l.ichor("rotate", demo, "bootstrap-token", "--yes", "--detach")
		time.Sleep(10 * time.Minute)
		if got := l.configured(since); len(got) > 0 || l.record().Rotation != nil || l.idle() {
			l.t.Fatalf("the rotation has not waited, and has changed %v: %s", got, l.failure(l.latest()))
		}
		l.says("Changes stay paused", "resume", demo)
		l.endsWithSizes(nil)
		if len(l.configured(since)) == 0 || !l.record().Pause.Active() {
			l.t.Fatalf("it has changed %v, and the pause is %+v", l.configured(since), l.record().Pause)
		}
	})
}
