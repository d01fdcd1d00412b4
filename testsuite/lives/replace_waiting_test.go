package lives

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// losePlaneWhileWaiting delivers a file that waits, and then lets a control plane hang.
func (l *life) losePlaneWhileWaiting(waits string) string {
	f := l.file
	f.sysctl, f.waits = 1, waits
	l.deliver(f)
	return l.losePlane()
}

// losePlane lets the first control plane hang once the change waits.
func (l *life) losePlane() string {
	l.await("the change waits", func() bool { return l.progress().TakesReplacement })
	lost := l.machines(planes)[0].Name
	l.dies(lost, l.world.Kill)
	l.forecast = nil
	l.pass(5 * time.Minute)
	return lost
}

// wantReplaced wants that exactly one control plane was made in place of a lost one, and that the change still waits.
func (l *life) wantReplaced(lost string) {
	l.t.Helper()
	l.await("the change waits again", func() bool { return !l.exists(lost) && l.progress().TakesReplacement })
	made := slices.DeleteFunc(l.world.Events(), func(e world.Event) bool { return e.Kind != world.Created || groupOf(e.Machine) != planes })
	all, recorded := l.machines(planes), l.record().ControlPlanes
	if len(made) != 4 || len(all) != 3 || len(recorded) != 3 {
		l.t.Fatalf("%d control planes were made, %d exist, %d are recorded", len(made), len(all), len(recorded))
	}
	for i, m := range all {
		if !m.Ready || !m.EtcdMember || recorded[i].Name == lost {
			l.t.Fatalf("%s is ready: %t, in etcd: %t; the record has %s", m.Name, m.Ready, m.EtcdMember, recorded[i].Name)
		}
	}
}

func (l *life) wantUnchangedNodes() {
	l.t.Helper()
	if slices.ContainsFunc(l.world.Machines(), func(m world.Machine) bool { return strings.Contains(m.Config, l.file.settings(planes)[0]) }) {
		l.t.Fatal("a node has the change before its turn")
	}
}

// finishes approves whatever the change asks for, and wants that it ends with the cluster as the file says.
func (l *life) finishes() {
	l.t.Helper()
	l.await("the change ends", func() bool {
		if l.progress().Asks != "" {
			l.ichor("approve", demo)
		}
		return l.idle()
	})
	if run := l.latest(); !l.isMet(run) || l.unhealthy() != "" {
		l.t.Fatalf("it ends as %s: %s %s", run.Status, l.failure(run), l.unhealthy())
	}
}

func TestWaitingChangeReplacesAControlPlane(t *testing.T) {
	three := file{planes: 3, max: 3}
	for name, waits := range map[string]string{"before a stage": forApproval, "before that node": forEachNode} {
		afterCreation(t, name, three, func(l *life) {
			lost := l.losePlaneWhileWaiting(waits)
			l.says("has no node", "replace", demo, "demo-nothing")
			l.says("replaces "+lost, "replace", demo, lost)
			l.wantReplaced(lost)
			l.wantUnchangedNodes()
			l.finishes()
		})
	}

	afterCreation(t, "by itself, for a source, before a window", file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.wantReplaced(l.losePlaneWhileWaiting(forWindow))
		l.weekPasses()
		l.finishes()
		l.await("the source has applied the file", l.arrived)
	})

	// The new machine has the recorded Kubernetes, which is older than the API servers that the change has upgraded.
	afterCreation(t, "in a pause of Kubernetes' upgrade", three, func(l *life) {
		f := l.file
		f.kubernetes = 1
		l.deliver(f)
		l.soon("the controller managers have their turn", func() bool { return l.progress().Work == api.WorkControllerManager })
		l.ichor("pause", demo)
		lost := l.losePlane()
		l.ichor("replace", demo, lost)
		l.wantReplaced(lost)
		if !l.progress().Paused {
			l.t.Fatal("the pause has ended")
		}
		l.ichor("resume", demo)
		l.finishes()
	})

	afterCreation(t, "during a soak, which it does not shorten", three, func(l *life) {
		l.deliver(file{planes: 3, max: 3, sysctl: 1, waits: forSoak})
		lost := l.losePlane()
		until, since := l.progress().Until, len(l.world.Events())
		l.ichor("replace", demo, lost)
		l.wantReplaced(lost)
		l.pass(time.Until(until) - time.Minute)
		if slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return groupOf(e.Machine) == workers }) {
			l.t.Fatal("a worker node was changed during the soak")
		}
		l.finishes()
	})

	afterCreation(t, "the last node that lacks the change", file{planes: 1, max: 3}, func(l *life) {
		l.deliver(file{planes: 1, max: 3, sysctl: 1, waits: forSoak})
		l.await("the change waits", func() bool { return l.progress().TakesReplacement })
		l.forecast = nil
		nodes := l.progress().Nodes
		l.ichor("replace", demo, nodes[len(nodes)-1].Name)
		l.finishes()
		if all := l.operations(); len(all) != 2 { // a new run would lack the stage, and what ends it
			l.t.Fatalf("runs: %v", all)
		}
	})

	afterCreation(t, "an approval comes meanwhile", three, func(l *life) {
		lost := l.losePlaneWhileWaiting(forApproval)
		l.ichor("replace", demo, lost, "--detach")
		l.ichor("approve", demo)
		if a := l.run("replace", demo, l.machines(workers)[0].Name); a.code != exitConflict {
			l.t.Fatalf("a second replacement: %+v", a)
		}
		l.soon("the replacement has ended", func() bool {
			l.wantUnchangedNodes()
			return l.progress().Replacing() == ""
		})
		l.finishes()
	})

	afterCreation(t, "twice at once, with lost results and a killed worker", three, func(l *life) {
		lost := l.losePlaneWhileWaiting(forApproval)
		var both sync.WaitGroup
		var answers [2]answer
		l.losingResults([]string{"RemoveEtcdMember", "ReplaceMember", "SyncEndpoint", "DeleteNode"}, func() {
			for i := range answers {
				both.Go(func() { answers[i] = l.run("replace", demo, lost) })
			}
			l.soon("its machine is deleted", func() bool { return !l.exists(lost) })
			l.worker.Kill()
			l.startWorker()
			both.Wait()
		})
		if answers[0].code != 0 || answers[1].code != 0 {
			l.t.Fatalf("%+v", answers)
		}
		l.wantReplaced(lost)
		l.finishes()
	})
}

func TestFailedReplacementInAWaitingChange(t *testing.T) {
	three := file{planes: 3, max: 3}
	block := func(l *life) string {
		lost := l.losePlaneWhileWaiting(forApproval)
		lasting(world.NoCapacity)(l)
		l.says("run the same command again", "replace", demo, lost[len("demo-cp-"):]) // its machine id
		l.heal()
		return lost
	}
	afterCreation(t, "it is resumed", three, func(l *life) {
		lost := block(l)
		l.ichor("pause", demo)
		l.ichor("resume", demo)
		if l.wantReplaced(lost); !l.progress().Paused {
			l.t.Fatal("the pause has ended")
		}
		l.ichor("resume", demo)
		l.finishes()
	})

	afterCreation(t, "no file supersedes it, and the command retries it", three, func(l *life) {
		lost := block(l)
		l.ichor("pause", demo)
		l.leavesAlone(func() { l.answers(file{planes: 3, max: 2}, exitConflict, "holds the lock", "apply", "--yes") })
		l.ichor("replace", demo, lost)
		if l.wantReplaced(lost); !l.progress().Paused {
			l.t.Fatal("the pause has ended")
		}
	})

	afterCreation(t, "no commit supersedes it", three, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		block(l)
		l.leavesAlone(func() {
			l.deliver(file{planes: 3, max: 3, sysctl: 2})
			l.pass(2 * readEvery)
		})
		l.forecast = nil
		l.ichor("resume", demo)
		l.await("the source has applied the newer file", l.arrived)
	})

	afterCreation(t, "a second pause comes meanwhile", three, func(l *life) {
		f := file{planes: 1, max: 3, waits: forApproval}
		l.deliver(f)
		l.await("the change waits", func() bool { return l.progress().TakesReplacement })
		l.forecast = nil
		lasting(world.NoCapacity)(l)
		l.ichor("pause", demo)
		l.ichor("approve", demo)
		l.ichor("replace", demo, l.machines(workers)[0].Name, "--detach")
		l.ichor("resume", demo)
		l.ichor("pause", demo)
		l.await("the replacement has failed", func() bool {
			return slices.ContainsFunc(l.progress().Replacements, func(r api.NodeReplacement) bool { return r.Failure != nil })
		})
		if l.pass(30 * time.Minute); len(l.machines(planes)) != 3 {
			l.t.Fatal("a control plane was removed during the pause")
		}
	})

	afterCreation(t, "it is cancelled", three, func(l *life) {
		lost := block(l)
		l.says("has not ended, see: ichor status demo", "cancel", demo)
		if l.latest().Status != enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED {
			l.t.Fatalf("it ends as %s", l.latest().Status)
		}
		l.says("finish its replacement: ichor replace demo "+lost, "status", demo)
		l.ichor("replace", demo, lost)
		l.file.waits = ""
		l.applyNow(l.file)
	})

	afterCreation(t, "the change removes its group", file{planes: 1, max: 3, batch: true}, func(l *life) {
		l.deliver(file{planes: 1, max: 3, sysctl: 1, waits: forApproval})
		l.await("the change waits", func() bool { return l.progress().TakesReplacement })
		l.says("removes the group of", "replace", demo, l.machines(batch)[0].Name)
	})

	afterCreation(t, "etcd has no quorum", three, func(l *life) {
		lost := l.losePlaneWhileWaiting(forApproval)
		l.dies(l.machines(planes)[0].Name, l.world.Kill)
		l.pass(time.Minute)
		if a := l.run("replace", demo, lost); a.code != exitConflict || !l.exists(lost) || !l.progress().TakesReplacement {
			l.t.Fatalf("%+v", a)
		}
	})
}
