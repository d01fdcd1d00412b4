package upgrades

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestPauseNeedsNoRunningChange(t *testing.T) {
	lives.AfterCreation(t, "before a change, and while it is cancelled", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.File.Env, l.Forecast = 1, nil
		holds := func(reason string) {
			l.T.Helper()
			since := len(l.World.Events())
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			l.Pass(10 * time.Minute)
			l.Says("("+reason+")", "status", lives.Demo)
			l.WantUntouched(since)
		}
		l.Exits(5, "", "", "pause", "typo")
		l.Ichor("pause", lives.Demo, "--timeout", "1m")
		l.Says("The pause has ended", "resume", lives.Demo, "--timeout", "1m")
		l.Says("the next change or rotation starts paused", "pause", lives.Demo, "--reason", "freeze")
		l.Ichor("pause", lives.Demo, "--reason", "again")
		holds("freeze")
		l.Ichor("resume", lives.Demo)

		// A node that reboots is finished, so the cancelled run stays open.
		since := len(l.World.Events())
		l.Soon("a node reboots", func() bool {
			return slices.ContainsFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == world.Rebooted })
		})
		l.Ichor("cancel", lives.Demo, "--detach")
		l.Says("the pause also holds after a new commit", "pause", lives.Demo, "--reason", "incident")
		l.Await("the run ends", l.Idle)
		holds("incident")
		l.Follow("(incident)", remedy.EndPause(lives.Demo))
		l.Finishes()
	})
}

func TestPauseOfADeletedCluster(t *testing.T) {
	lives.AfterCreation(t, "a pause holds no deletion", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("pause", lives.Demo)
		l.Delete()
		l.Exits(5, "", "", "pause", lives.Demo)
	})
}
