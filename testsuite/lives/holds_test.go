package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// supersede commits a file, and returns when its run waits.
func (l *life) supersede(f file) {
	l.t.Helper()
	before := l.latest().RunID
	l.file, l.forecast = f, nil
	l.commit(l.world.Repository(fleet).Commit)
	l.await("the next run waits", func() bool { return l.latest().RunID != before && l.progress().OnlyWaits() })
	l.pass(5 * time.Minute)
}

func TestPauseOutlivesItsRun(t *testing.T) {
	afterCreation(t, "a commit, and a revert", file{planes: 1, max: 3}, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		former, f := l.file, l.file
		f.env++
		l.file, l.forecast = f, nil
		l.commit(l.world.Repository(fleet).Commit)
		l.soon("the first node is drained", func() bool {
			return slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.losingResults([]string{"UpdateRecord"}, func() {
			l.says("the pause also holds after a new commit", "pause", demo, "--reason", "incident")
			l.await("that node is finished", func() bool { return l.progress().OnlyWaits() })
		})
		since := len(l.world.Events())
		f.manifest++
		l.supersede(f)
		l.says("(incident)", "source", "show", fleet)
		l.says("(incident)", "status", demo)
		l.supersede(former)
		l.wantUntouched(since)
		l.follow("upgrade: paused", remedy.EndPause(demo))
		l.await("the source has applied the revert", l.arrived)
		if l.wantEvents(since, world.Rebooted, 1); l.record().Pause.Active() || l.unhealthy() != "" {
			l.t.Fatalf("%+v; %s", l.record().Pause, l.unhealthy())
		}
	})

	afterCreation(t, "a cancellation, and a termination", file{planes: 1, max: 3}, func(l *life) {
		l.file.sysctl, l.forecast = 1, nil
		start := func() { l.ichor("apply", "-f", "-", "--yes", "--detach") }
		start()
		l.ichor("pause", demo)
		l.ichor("cancel", demo)
		since := len(l.world.Events())
		l.says("changes are paused", "status", demo)
		start()
		l.pass(10 * time.Minute)
		l.terminate()
		l.wantUntouched(since)
		l.says("The pause has ended", "resume", demo)
		start()
		l.soon("it has begun", func() bool { return l.progress().Cluster.UID != "" })
		l.ichor("pause", demo)
		l.ichor("cancel", demo)
		start()
		l.ichor("resume", demo) // before the run has read the record
		l.finishes()
	})
}

// The first of three worker nodes is the canary, so that a second soak would hold up the third.
func TestSoakOutlivesItsRun(t *testing.T) {
	before := file{planes: 1, max: 3, waits: forSoak}
	for name, f := range map[string]file{"Talos": {planes: 1, max: 3, talos: 1}, "new machines": {planes: 1, max: 3, flavor: 1}} {
		f.waits = forSoak
		afterCreation(t, name, before, func(l *life) {
			l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
			l.adopt()
			l.await("the source has applied the file", l.arrived)
			l.supersede(f)
			until, since := l.progress().Until, len(l.world.Events())
			f.manifest++
			l.supersede(f)
			l.says("soaks until", "source", "show", fleet)
			l.pass(time.Until(until) - time.Second)
			l.wantUntouched(since)
			if !l.within(30*time.Minute, l.arrived) || l.record().Soak.Active() {
				l.t.Fatalf("the change has not ended after the soak: %+v", l.record().Soak)
			}
		})
	}
}
