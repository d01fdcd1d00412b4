package changes

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func withRenamedWorkers(f lives.File) string {
	return strings.Replace(f.String(), "{name: worker,", "{name: other,", 1)
}

func TestRenamedGroupObeysLimits(t *testing.T) {
	lives.AfterCreation(t, "approval and window", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Waits = lives.ForEachNode + "\n    " + lives.WindowIn(3*time.Hour)
		since := l.ApplyDetached(withRenamedWorkers(f))
		l.WantNoneOf(since, lives.DisruptiveKinds...)
		l.Says("waits for approval of remove group worker", "status", lives.Demo)
		if len(l.Machines("other")) != 2 || l.IsPaused(lives.Workers) || len(l.Record().Spec.NodeGroups) != 2 {
			l.T.Fatal("the new group has to exist by now, and the old one has to work as before")
		}
		l.Ichor("approve", lives.Demo)
		l.WantNoneOf(since, lives.DisruptiveKinds...)
		l.Says("maintenance window", "status", lives.Demo)
		time.Sleep(time.Until(l.Progress().Until))
		l.EndsWithSizes(map[string]int{lives.Workers: 0, "other": 2})
	})

	lives.AfterCreation(t, "a pause before the drain, and one during it", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		since := l.ApplyDetached(withRenamedWorkers(l.File))
		l.Soon("the new group has a machine", func() bool { return len(l.Machines("other")) > 0 })
		l.Ichor("pause", lives.Demo)
		l.WantNoneOf(since, lives.DisruptiveKinds...)
		l.World.Set(world.BudgetBlocks, true)
		l.Ichor("resume", lives.Demo)
		l.PauseInDrain(lives.Workers)
		l.EndsWithSizes(map[string]int{lives.Workers: 0, "other": 2})
	})
}
