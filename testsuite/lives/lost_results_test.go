package lives

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestLostResults(t *testing.T) {
	one := File{Planes: 1, Max: 3}
	AfterCreation(t, "installers are pulled ahead", one, func(l *Life) {
		since := len(l.World.Events())
		l.LosingResults([]string{"PullImage", "InstallTalos", "RebootNode"}, func() { l.ApplyNow(File{Planes: 1, Max: 3, Talos: 1}) })
		l.WantEvents(since, world.Installed, 3)
		l.WantEvents(since, world.Rebooted, 3)
	})

	AfterCreation(t, "a failed control plane is removed", one, func(l *Life) {
		f := l.File
		f.Breaks = Planes
		l.Deliver(f)
		l.Await("the control plane is broken", func() bool { return !l.Machines(Planes)[0].Ready })
		l.Cancel()
		f.Planes = 3
		l.Deliver(f)
		l.Await("a second one votes", func() bool { return len(l.Machines(Planes)) == 2 && l.Machines(Planes)[1].EtcdMember })
		l.Cancel()
		since := len(l.World.Events())
		l.LosingResults([]string{"RemoveEtcdMember", "LeaveControlPlane"}, func() { l.ApplyNow(one) })
		l.WantEvents(since, world.Deleted, 1)
	})

	AfterCreation(t, "a new group is tried again", one, func(l *Life) {
		f := l.File
		f.Batch = true
		Lasting(world.NoCapacity)(l)
		l.Deliver(f)
		l.Pass(15 * time.Minute)
		l.Cancel()
		l.Heal()
		since := len(l.World.Events())
		l.LosingResults([]string{"EnsureMachine"}, func() { l.ApplyNow(f) })
		l.WantEvents(since, world.Created, 1)
	})

	AfterCreation(t, "a source adopts the cluster", one, func(l *Life) {
		l.LosingResults([]string{"FollowCluster"}, func() {
			l.Adopt()
			l.Await("the source has applied the file", l.Arrived)
		})
		if got := l.Record().Owner.Source; got != Fleet {
			l.T.Errorf("the owner is %q", got)
		}
	})
}

// Of two files that supersede a run at once, one is applied. The other one does not cancel that.
func TestTwoFilesSupersedeAtOnce(t *testing.T) {
	ByHand(t, File{Planes: 1, Max: 3}, func(l *Life) {
		l.Deliver(File{Planes: 1, Max: 3, Sysctl: 1, Waits: ForApproval})
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		before, files := len(l.Operations()), []File{{Planes: 1, Max: 3, Sysctl: 2}, {Planes: 1, Max: 3, Sysctl: 3}}
		var both sync.WaitGroup
		codes := make([]int, len(files))
		for i, f := range files {
			both.Go(func() { codes[i] = l.RunWith(f.String(), "apply", "--yes", "-f", "-").Code })
		}
		both.Wait()
		if !slices.Equal(slices.Sorted(slices.Values(codes)), []int{0, ExitConflict}) {
			l.T.Fatalf("exit codes %v", codes)
		}
		l.File, l.Forecast = files[slices.Index(codes, 0)], nil
		if run := l.Latest(); len(l.Operations()) != before+1 || run.Type != api.TypeApplyCluster || !l.IsMet(run) || l.Differs() != "" {
			l.T.Fatalf("%d runs, the last ends as %s; %s", len(l.Operations())-before, run.Status, l.Differs())
		}
	})
}
