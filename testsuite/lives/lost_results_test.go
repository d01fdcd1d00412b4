package lives

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// losingResults runs a story in which every activity does its work twice, since its first result is lost. These have to be among them.
func (l *life) losingResults(activities []string, story func()) {
	l.t.Helper()
	end := l.temporal.LoseResults()
	story()
	lost := end()
	for _, name := range activities {
		if !lost[name] {
			l.t.Errorf("%s is not among %v", name, lost)
		}
	}
}

// wantEvents wants so many events of a kind since the cluster was ready.
func (l *life) wantEvents(since int, kind world.Kind, want int) {
	l.t.Helper()
	if got := slices.DeleteFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind != kind }); len(got) != want {
		l.t.Errorf("%s: %v, want %d", kind, got, want)
	}
}

func TestLostResults(t *testing.T) {
	one := file{planes: 1, max: 3}
	afterCreation(t, "installers are pulled ahead", one, func(l *life) {
		since := len(l.world.Events())
		l.losingResults([]string{"PullImage", "InstallTalos", "RebootNode"}, func() { l.applyNow(file{planes: 1, max: 3, talos: 1}) })
		l.wantEvents(since, world.Installed, 3)
		l.wantEvents(since, world.Rebooted, 3)
	})

	afterCreation(t, "a failed control plane is removed", one, func(l *life) {
		f := l.file
		f.breaks = planes
		l.deliver(f)
		l.await("the control plane is broken", func() bool { return !l.machines(planes)[0].Ready })
		l.cancel()
		f.planes = 3
		l.deliver(f)
		l.await("a second one votes", func() bool { return len(l.machines(planes)) == 2 && l.machines(planes)[1].EtcdMember })
		l.cancel()
		since := len(l.world.Events())
		l.losingResults([]string{"RemoveEtcdMember", "LeaveControlPlane"}, func() { l.applyNow(one) })
		l.wantEvents(since, world.Deleted, 1)
	})

	afterCreation(t, "a new group is tried again", one, func(l *life) {
		f := l.file
		f.batch = true
		lasting(world.NoCapacity)(l)
		l.deliver(f)
		l.pass(15 * time.Minute)
		l.cancel()
		l.heal()
		since := len(l.world.Events())
		l.losingResults([]string{"EnsureMachine"}, func() { l.applyNow(f) })
		l.wantEvents(since, world.Created, 1)
	})

	afterCreation(t, "a source adopts the cluster", one, func(l *life) {
		l.losingResults([]string{"FollowCluster"}, func() {
			l.adopt()
			l.await("the source has applied the file", l.arrived)
		})
		if got := l.record().Owner.Source; got != fleet {
			l.t.Errorf("the owner is %q", got)
		}
	})
}

// Of two files that supersede a run at once, one is applied. The other one does not cancel that.
func TestTwoFilesSupersedeAtOnce(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.deliver(file{planes: 1, max: 3, sysctl: 1, waits: forApproval})
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		before, files := len(l.operations()), []file{{planes: 1, max: 3, sysctl: 2}, {planes: 1, max: 3, sysctl: 3}}
		var both sync.WaitGroup
		codes := make([]int, len(files))
		for i, f := range files {
			both.Go(func() { codes[i] = l.runWith(f.String(), "apply", "--yes", "-f", "-").code })
		}
		both.Wait()
		if !slices.Equal(slices.Sorted(slices.Values(codes)), []int{0, exitConflict}) {
			l.t.Fatalf("exit codes %v", codes)
		}
		l.file, l.forecast = files[slices.Index(codes, 0)], nil
		if run := l.latest(); len(l.operations()) != before+1 || run.Type != api.TypeApplyCluster || !l.isMet(run) || l.differs() != "" {
			l.t.Fatalf("%d runs, the last ends as %s; %s", len(l.operations())-before, run.Status, l.differs())
		}
	})
}
