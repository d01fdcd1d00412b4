package lives

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// seen is how far the invariants have been checked.
type seen struct {
	events, operations int
	// machines exist and have not died.
	machines map[string]bool
	// applying is when people started the run for the newest file.
	applying time.Time
	// paused says that the source has had time to notice its pause.
	paused bool
}

// Check checks the invariants. The world itself watches quorum, evictions, versions and the machines of each member.
func (l *Life) Check() {
	synctest.Wait() // for all that has woken at this instant
	l.checkDisruptions()
	l.waves.check()
	if broken := l.World.Violations(); len(broken) > 0 {
		l.T.Fatal(strings.Join(broken, "\n"))
	}
	events, operations := l.ownEvents(), l.Operations()
	for _, e := range events[l.seen.events:] {
		l.checkDeletion(e)
	}
	for i := l.seen.operations; i < len(operations); i++ {
		if i == 0 || operations[i-1].Status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW {
			l.checkStart(operations[i], i == 0)
		}
	}
	l.seen.events, l.seen.operations = len(events), len(operations)
	l.checkBudget()
	l.zones.check(l)
	l.checkForecast()
}

// checkDeletion lets a machine go if it has died, if another has taken its place, or if people have agreed to fewer.
func (l *Life) checkDeletion(e world.Event) {
	if e.Kind == world.Created {
		l.seen.machines[e.Machine] = true
	}
	if e.Kind != world.Deleted || !l.seen.machines[e.Machine] {
		return
	}
	delete(l.seen.machines, e.Machine)
	group, left := GroupOf(e.Machine), 0
	for name := range l.seen.machines {
		left += When(GroupOf(name) == group, 1)
	}
	if left < l.Floor[group] {
		l.T.Fatalf("group %s is left with %d machines, and people have not agreed to fewer than %d: %s", group, left, l.Floor[group], e)
	}
}

// checkStart checks the right of a source to a run that it has started.
func (l *Life) checkStart(r temporal.Run, first bool) {
	source, f := l.origin(r)
	if l.Forecast != nil && source != "" && f != l.File {
		l.Forecast.stale, l.Forecast.exact = true, false
	}
	switch {
	case source == "":
	case source == rival:
		if !first {
			l.T.Fatal("a source has started a run on a cluster that it has neither created nor adopted")
		}
	case l.Stopped != nil:
		l.T.Fatal("the source has started a run again that people had ended")
	case l.seen.paused:
		l.T.Fatal("the source has started a run during its pause")
	case !l.approved[f]:
		for _, g := range []string{Planes, Batch, jobs} {
			if n := len(l.Machines(g)); n > f.most(g) {
				l.T.Fatalf("without an approval, the source has started a run that leaves %d of the %d machines of group %s", f.most(g), n, g)
			}
		}
	}
}

// checkBudget lets a change reboot one node of a group at a time. A replacement is held without any work on it. If it is deleted in its
// turn, checkDeletion demands that its group can spare it.
func (l *Life) checkBudget() {
	for _, g := range groups {
		down := slices.DeleteFunc(l.Machines(g), func(m world.Machine) bool {
			return m.Alive || m.Holder == "" || cluster.HolderYields(m.Holder) && !l.seen.machines[m.Name]
		})
		byCluster := map[string]string{}
		for _, m := range down {
			if other := byCluster[m.Cluster.Name]; other != "" {
				l.T.Fatalf("%s and %s are down at the same time", other, m.Name)
			}
			byCluster[m.Cluster.Name] = m.Name
		}
	}
}
