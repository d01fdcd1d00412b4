package upgrades

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// supersede commits a file, and returns when its run waits.
func supersede(l *lives.Life, f lives.File) {
	l.T.Helper()
	before := l.Latest().RunID
	l.File, l.Forecast = f, nil
	l.Commit(l.World.Repository(lives.Fleet).Commit)
	l.Await("the next run waits", func() bool { return l.Latest().RunID != before && l.Progress().OnlyWaits() })
	l.Pass(5 * time.Minute)
}

func TestPauseOutlivesItsRun(t *testing.T) {
	lives.AfterCreation(t, "a commit, and a revert", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		former, f := l.File, l.File
		f.Env++
		l.File, l.Forecast = f, nil
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Soon("the first node is drained", func() bool {
			return slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.LosingResults([]string{"UpdateRecord"}, func() {
			l.Says("the pause also holds after a new commit", "pause", lives.Demo, "--reason", "incident")
			l.Await("that node is finished", func() bool { return l.Progress().OnlyWaits() })
		})
		since := len(l.World.Events())
		f.Manifest++
		supersede(l, f)
		l.Says("(incident)", "source", "show", lives.Fleet)
		l.Says("(incident)", "status", lives.Demo)
		supersede(l, former)
		l.WantUntouched(since)
		l.Follow("upgrade: paused", remedy.EndPause(lives.Demo))
		l.Await("the source has applied the revert", l.Arrived)
		if l.WantEvents(since, world.Rebooted, 1); l.Record().Pause.Active() || l.Unhealthy() != "" {
			l.T.Fatalf("%+v; %s", l.Record().Pause, l.Unhealthy())
		}
	})

	lives.AfterCreation(t, "a cancellation, and a termination", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.File.Sysctl, l.Forecast = 1, nil
		start := func() { l.Ichor("apply", "-f", "-", "--yes", "--detach") }
		start()
		l.Ichor("pause", lives.Demo)
		l.Ichor("cancel", lives.Demo)
		since := len(l.World.Events())
		l.Says("changes are paused", "status", lives.Demo)
		start()
		l.Pass(10 * time.Minute)
		l.Terminate()
		l.WantUntouched(since)
		l.Says("The pause has ended", "resume", lives.Demo)
		start()
		l.Soon("it has begun", func() bool { return l.Progress().Cluster.UID != "" })
		l.Ichor("pause", lives.Demo)
		l.Ichor("cancel", lives.Demo)
		start()
		l.Ichor("resume", lives.Demo) // before the run has read the record
		l.Finishes()
	})
}

// The first of three worker nodes is the canary, so that a second soak would hold up the third.
func TestSoakOutlivesItsRun(t *testing.T) {
	before := lives.File{Planes: 1, Max: 3, Waits: lives.ForSoak}
	for name, f := range map[string]lives.File{"Talos": {Planes: 1, Max: 3, Talos: 1}, "new machines": {Planes: 1, Max: 3, Flavor: 1}} {
		f.Waits = lives.ForSoak
		lives.AfterCreation(t, name, before, func(l *lives.Life) {
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
			l.Adopt()
			l.Await("the source has applied the file", l.Arrived)
			supersede(l, f)
			until, since := l.Progress().Until, len(l.World.Events())
			f.Manifest++
			supersede(l, f)
			l.Says("soaks until", "source", "show", lives.Fleet)
			l.Pass(time.Until(until) - time.Second)
			l.WantUntouched(since)
			if !l.Within(30*time.Minute, l.Arrived) || l.Record().Soak.Active() {
				l.T.Fatalf("the change has not ended after the soak: %+v", l.Record().Soak)
			}
		})
	}
}
