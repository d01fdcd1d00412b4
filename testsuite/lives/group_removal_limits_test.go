package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// disruptiveKinds are the events that take pods or disks from a cluster.
var disruptiveKinds = []world.Kind{world.Cordoned, world.Evicted, world.Rebooted, world.MemberRemoved, world.Deleted}

// wantNoneOf lets an hour pass, and fails if an event of these kinds has happened since an earlier one.
func (l *life) wantNoneOf(since int, kinds ...world.Kind) {
	l.t.Helper()
	time.Sleep(time.Hour)
	for _, e := range l.world.Events()[since:] {
		if slices.Contains(kinds, e.Kind) {
			l.t.Fatalf("against a limit: %s", e)
		}
	}
}

// applyDetached applies a spec without waiting for its end. It returns the number of events before it.
func (l *life) applyDetached(spec string) int {
	l.t.Helper()
	since := len(l.world.Events())
	if a := l.runWith(spec, "apply", "-f", "-", "--yes", "--detach"); a.code != 0 {
		l.t.Fatalf("ichor apply exits with %d:\n%s%s", a.code, a.out, a.errOut)
	}
	return since
}

// endsWithSizes waits for the end of the change, which leaves groups with so many machines.
func (l *life) endsWithSizes(want map[string]int) {
	l.t.Helper()
	l.soon("the change ends", l.idle)
	if why := l.failure(l.latest()); why != "" {
		l.t.Fatal(why)
	}
	for group, size := range want {
		if got := len(l.machines(group)); got != size {
			l.t.Errorf("group %s has %d machines, want %d", group, got, size)
		}
	}
}

func withRenamedWorkers(f file) string {
	return strings.Replace(f.String(), "{name: worker,", "{name: other,", 1)
}

func TestRenamedGroupObeysLimits(t *testing.T) {
	afterCreation(t, "approval and window", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.waits = forEachNode + "\n    " + windowIn(3*time.Hour)
		since := l.applyDetached(withRenamedWorkers(f))
		l.wantNoneOf(since, disruptiveKinds...)
		l.says("waits for approval of remove group worker", "status", demo)
		if len(l.machines("other")) != 2 || l.isPaused(workers) || len(l.record().Spec.NodeGroups) != 2 {
			l.t.Fatal("the new group has to exist by now, and the old one has to work as before")
		}
		l.ichor("approve", demo)
		l.wantNoneOf(since, disruptiveKinds...)
		l.says("maintenance window", "status", demo)
		time.Sleep(time.Until(l.progress().Until))
		l.endsWithSizes(map[string]int{workers: 0, "other": 2})
	})

	afterCreation(t, "a pause before the drain, and one during it", file{planes: 1, max: 3}, func(l *life) {
		since := l.applyDetached(withRenamedWorkers(l.file))
		l.soon("the new group has a machine", func() bool { return len(l.machines("other")) > 0 })
		l.ichor("pause", demo)
		l.wantNoneOf(since, disruptiveKinds...)
		l.world.Set(world.BudgetBlocks, true)
		l.ichor("resume", demo)
		l.pauseInDrain(workers)
		l.endsWithSizes(map[string]int{workers: 0, "other": 2})
	})
}

// windowIn is a daily maintenance window of an hour, which opens after some time.
func windowIn(d time.Duration) string {
	return `windows: [{start: "` + time.Now().Add(d).UTC().Format("15:04") + `", length: 1h}]`
}

// pauseInDrain pauses the change while a budget blocks a drain in a group. The drain ends, but the machine stays until the resume.
func (l *life) pauseInDrain(group string) {
	l.t.Helper()
	l.soon("a node is cordoned", func() bool {
		return slices.ContainsFunc(l.machines(group), func(m world.Machine) bool { return m.Cordoned })
	})
	since := len(l.world.Events())
	l.ichor("pause", demo)
	l.world.Heal()
	l.wantNoneOf(since, world.MemberRemoved, world.Deleted)
	l.ichor("resume", demo)
}
