package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestPauseNeedsNoRunningChange(t *testing.T) {
	afterCreation(t, "before a change, and while it is cancelled", file{planes: 1, max: 3}, func(l *life) {
		l.file.env, l.forecast = 1, nil
		holds := func(reason string) {
			l.t.Helper()
			since := len(l.world.Events())
			l.ichor("apply", "-f", "-", "--yes", "--detach")
			l.pass(10 * time.Minute)
			l.says("("+reason+")", "status", demo)
			l.wantUntouched(since)
		}
		l.exits(5, "", "", "pause", "typo")
		l.ichor("pause", demo, "--timeout", "1m")
		l.says("The pause has ended", "resume", demo, "--timeout", "1m")
		l.says("the next change or rotation starts paused", "pause", demo, "--reason", "freeze")
		l.ichor("pause", demo, "--reason", "again")
		holds("freeze")
		l.ichor("resume", demo)

		// A node that reboots is finished, so the cancelled run stays open.
		since := len(l.world.Events())
		l.soon("a node reboots", func() bool {
			return slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.Rebooted })
		})
		l.ichor("cancel", demo, "--detach")
		l.says("the pause also holds after a new commit", "pause", demo, "--reason", "incident")
		l.await("the run ends", l.idle)
		holds("incident")
		l.follow("(incident)", remedy.EndPause(demo))
		l.finishes()
	})
}

func TestPauseOfADeletedCluster(t *testing.T) {
	afterCreation(t, "a pause holds no deletion", file{planes: 1, max: 3}, func(l *life) {
		l.ichor("pause", demo)
		l.delete()
		l.exits(5, "", "", "pause", demo)
	})
}
