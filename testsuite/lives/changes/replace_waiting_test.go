package changes

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// losePlaneWhileWaiting delivers a file that waits, and then lets a control plane hang.
func losePlaneWhileWaiting(l *lives.Life, waits string) string {
	f := l.File
	f.Sysctl, f.Waits = 1, waits
	l.Deliver(f)
	return losePlane(l)
}

// losePlane lets the first control plane hang once the change waits.
func losePlane(l *lives.Life) string {
	l.Await("the change waits", func() bool { return l.Progress().TakesReplacement })
	lost := l.Machines(lives.Planes)[0].Name
	l.Dies(lost, l.World.Kill)
	l.Forecast = nil
	l.Pass(5 * time.Minute)
	return lost
}

// wantReplaced wants that exactly one control plane was made in place of a lost one, and that the change still waits.
func wantReplaced(l *lives.Life, lost string) {
	l.T.Helper()
	l.Await("the change waits again", func() bool { return !l.Exists(lost) && l.Progress().TakesReplacement })
	made := slices.DeleteFunc(l.World.Events(), func(e world.Event) bool { return e.Kind != world.Created || lives.GroupOf(e.Machine) != lives.Planes })
	all, recorded := l.Machines(lives.Planes), l.Record().ControlPlanes
	if len(made) != 4 || len(all) != 3 || len(recorded) != 3 {
		l.T.Fatalf("%d control planes were made, %d exist, %d are recorded", len(made), len(all), len(recorded))
	}
	for i, m := range all {
		if !m.Ready || !m.EtcdMember || recorded[i].Name == lost {
			l.T.Fatalf("%s is ready: %t, in etcd: %t; the record has %s", m.Name, m.Ready, m.EtcdMember, recorded[i].Name)
		}
	}
}

func wantUnchangedNodes(l *lives.Life) {
	l.T.Helper()
	if slices.ContainsFunc(l.World.Machines(), func(m world.Machine) bool { return strings.Contains(m.Config, l.File.Settings(lives.Planes)[0]) }) {
		l.T.Fatal("a node has the change before its turn")
	}
}

func TestWaitingChangeReplacesAControlPlane(t *testing.T) {
	three := lives.File{Planes: 3, Max: 3}
	for name, waits := range map[string]string{"before a stage": lives.ForApproval, "before that node": lives.ForEachNode} {
		lives.AfterCreation(t, name, three, func(l *lives.Life) {
			lost := losePlaneWhileWaiting(l, waits)
			l.Says("has no node", "replace", lives.Demo, "demo-nothing")
			l.Says("replaces "+lost, "replace", lives.Demo, lost)
			wantReplaced(l, lost)
			wantUnchangedNodes(l)
			l.Finishes()
		})
	}

	lives.AfterCreation(t, "by itself, for a source, before a window", lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		wantReplaced(l, losePlaneWhileWaiting(l, lives.ForWindow))
		l.WeekPasses()
		l.Finishes()
		l.Await("the source has applied the file", l.Arrived)
	})

	// The new machine has the recorded Kubernetes, which is older than the API servers that the change has upgraded.
	lives.AfterCreation(t, "in a pause of Kubernetes' upgrade", three, func(l *lives.Life) {
		f := l.File
		f.Kubernetes = 1
		l.Deliver(f)
		l.Soon("the controller managers have their turn", func() bool { return l.Progress().Work == api.WorkControllerManager })
		l.Ichor("pause", lives.Demo)
		lost := losePlane(l)
		l.Ichor("replace", lives.Demo, lost)
		wantReplaced(l, lost)
		if !l.Progress().Paused {
			l.T.Fatal("the pause has ended")
		}
		l.Ichor("resume", lives.Demo)
		l.Finishes()
	})

	lives.AfterCreation(t, "during a soak, which it does not shorten", three, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 3, Max: 3, Sysctl: 1, Waits: lives.ForSoak})
		lost := losePlane(l)
		until, since := l.Progress().Until, len(l.World.Events())
		l.Ichor("replace", lives.Demo, lost)
		wantReplaced(l, lost)
		l.Pass(time.Until(until) - time.Minute)
		if slices.ContainsFunc(l.World.Events()[since:], func(e world.Event) bool { return lives.GroupOf(e.Machine) == lives.Workers }) {
			l.T.Fatal("a worker node was changed during the soak")
		}
		l.Finishes()
	})

	lives.AfterCreation(t, "the last node that lacks the change", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 1, Max: 3, Sysctl: 1, Waits: lives.ForSoak})
		l.Await("the change waits", func() bool { return l.Progress().TakesReplacement })
		l.Forecast = nil
		nodes := l.Progress().Nodes
		l.Ichor("replace", lives.Demo, nodes[len(nodes)-1].Name)
		l.Finishes()
		if all := l.Operations(); len(all) != 2 { // a new run would lack the stage, and what ends it
			l.T.Fatalf("runs: %v", all)
		}
	})

	lives.AfterCreation(t, "an approval comes meanwhile", three, func(l *lives.Life) {
		lost := losePlaneWhileWaiting(l, lives.ForApproval)
		l.Ichor("replace", lives.Demo, lost, "--detach")
		l.Ichor("approve", lives.Demo)
		if a := l.Run("replace", lives.Demo, l.Machines(lives.Workers)[0].Name); a.Code != lives.ExitConflict {
			l.T.Fatalf("a second replacement: %+v", a)
		}
		l.Soon("the replacement has ended", func() bool {
			wantUnchangedNodes(l)
			return l.Progress().Replacing() == ""
		})
		l.Finishes()
	})

	lives.AfterCreation(t, "twice at once, with lost results and a killed worker", three, func(l *lives.Life) {
		lost := losePlaneWhileWaiting(l, lives.ForApproval)
		var both sync.WaitGroup
		var answers [2]lives.Answer
		l.LosingResults([]string{"RemoveEtcdMember", "ReplaceMember", "SyncEndpoint", "DeleteNode"}, func() {
			for i := range answers {
				both.Go(func() { answers[i] = l.Run("replace", lives.Demo, lost) })
			}
			l.Soon("its machine is deleted", func() bool { return !l.Exists(lost) })
			l.Worker.Kill()
			l.StartWorker()
			both.Wait()
		})
		if answers[0].Code != 0 || answers[1].Code != 0 {
			l.T.Fatalf("%+v", answers)
		}
		wantReplaced(l, lost)
		l.Finishes()
	})
}

func TestFailedReplacementInAWaitingChange(t *testing.T) {
	three := lives.File{Planes: 3, Max: 3}
	block := func(l *lives.Life) string {
		lost := losePlaneWhileWaiting(l, lives.ForApproval)
		lives.Lasting(world.NoCapacity)(l)
		l.Says("run the same command again", "replace", lives.Demo, lost[len("demo-cp-"):]) // its machine id
		l.Heal()
		return lost
	}
	lives.AfterCreation(t, "it is resumed", three, func(l *lives.Life) {
		lost := block(l)
		l.Ichor("pause", lives.Demo)
		l.Ichor("resume", lives.Demo)
		if wantReplaced(l, lost); !l.Progress().Paused {
			l.T.Fatal("the pause has ended")
		}
		l.Ichor("resume", lives.Demo)
		l.Finishes()
	})

	lives.AfterCreation(t, "no file supersedes it, and the command retries it", three, func(l *lives.Life) {
		lost := block(l)
		l.Ichor("pause", lives.Demo)
		l.LeavesAlone(func() {
			l.Answers(lives.File{Planes: 3, Max: 2}, lives.ExitConflict, "holds the lock", "apply", "--yes")
		})
		l.Ichor("replace", lives.Demo, lost)
		if wantReplaced(l, lost); !l.Progress().Paused {
			l.T.Fatal("the pause has ended")
		}
	})

	lives.AfterCreation(t, "no commit supersedes it", three, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		block(l)
		l.LeavesAlone(func() {
			l.Deliver(lives.File{Planes: 3, Max: 3, Sysctl: 2})
			l.Pass(2 * lives.ReadEvery)
		})
		l.Forecast = nil
		l.Ichor("resume", lives.Demo)
		l.Await("the source has applied the newer file", l.Arrived)
	})

	lives.AfterCreation(t, "a second pause comes meanwhile", three, func(l *lives.Life) {
		f := lives.File{Planes: 1, Max: 3, Waits: lives.ForApproval}
		l.Deliver(f)
		l.Await("the change waits", func() bool { return l.Progress().TakesReplacement })
		l.Forecast = nil
		lives.Lasting(world.NoCapacity)(l)
		l.Ichor("pause", lives.Demo)
		l.Ichor("approve", lives.Demo)
		l.Ichor("replace", lives.Demo, l.Machines(lives.Workers)[0].Name, "--detach")
		l.Ichor("resume", lives.Demo)
		l.Ichor("pause", lives.Demo)
		l.Await("the replacement has failed", func() bool {
			return slices.ContainsFunc(l.Progress().Replacements, func(r api.NodeReplacement) bool { return r.Failure != nil })
		})
		if l.Pass(30 * time.Minute); len(l.Machines(lives.Planes)) != 3 {
			l.T.Fatal("a control plane was removed during the pause")
		}
	})

	lives.AfterCreation(t, "it is cancelled", three, func(l *lives.Life) {
		lost := block(l)
		l.Says("has not ended, see: ichor status demo", "cancel", lives.Demo)
		if l.Latest().Status != enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED {
			l.T.Fatalf("it ends as %s", l.Latest().Status)
		}
		l.Says("finish its replacement: ichor replace demo "+lost, "status", lives.Demo)
		l.Ichor("replace", lives.Demo, lost)
		l.File.Waits = ""
		l.ApplyNow(l.File)
	})

	lives.AfterCreation(t, "the change removes its group", lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 1, Max: 3, Sysctl: 1, Waits: lives.ForApproval})
		l.Await("the change waits", func() bool { return l.Progress().TakesReplacement })
		l.Says("removes the group of", "replace", lives.Demo, l.Machines(lives.Batch)[0].Name)
	})

	lives.AfterCreation(t, "etcd has no quorum", three, func(l *lives.Life) {
		lost := losePlaneWhileWaiting(l, lives.ForApproval)
		l.Dies(l.Machines(lives.Planes)[0].Name, l.World.Kill)
		l.Pass(time.Minute)
		if a := l.Run("replace", lives.Demo, lost); a.Code != lives.ExitConflict || !l.Exists(lost) || !l.Progress().TakesReplacement {
			l.T.Fatalf("%+v", a)
		}
	})
}
