package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	ofAnother = "belongs to another installation"
	// healing is the time that a new Temporal namespace needs to find that the former one is lost, and to start the workflows.
	healing = 5 * time.Minute
)

// wantBarred requires that status and doctor say why the cluster is not managed here, that commands are refused, and that nothing runs.
func (l *life) wantBarred(why string) {
	l.t.Helper()
	since := len(l.world.Events())
	for _, command := range []string{"apply -f - --yes", "backup demo", "delete demo --yes", "doctor"} {
		a := l.run(strings.Fields(command)...)
		if text := a.out + a.errOut; a.code == 0 || !strings.Contains(text, why) || !strings.Contains(text, string(remedy.TakeOver(demo))) {
			l.t.Fatalf("ichor %s exits with %d:\n%s", command, a.code, text)
		}
	}
	l.says(why, "status", demo)
	time.Sleep(healing)
	l.wantNoWorkflows()
	l.wantNoneOf(since, world.Created, world.Deleted)
}

// wantManaged requires that all groups run, and that neither status nor doctor advises a takeover or a start of them.
func (l *life) wantManaged() {
	l.t.Helper()
	text := l.run("status", demo).out + l.run("doctor").out
	if lost := l.lostGroups(); len(lost) > 0 || strings.Contains(text, "neither") {
		l.t.Fatalf("%s do not run:\n%s", lost, text)
	}
}

// wantOneReplacement loses a machine, which exactly one installation has to replace. Sweeps delete what their groups do not know.
func (l *life) wantOneReplacement() {
	l.t.Helper()
	since := len(l.world.Events())
	l.dies(l.names(workers)[0], l.world.Vanish)
	time.Sleep(2*time.Hour + healing)
	l.wantEvents(since, world.Created, 1)
	l.wantEvents(since, world.Deleted, 0)
}

func (l *life) schedule(id string) client.ScheduleHandle {
	return l.client.ScheduleClient().GetHandle(l.t.Context(), id)
}

func (l *life) wantSchedule(id string, paused bool) *client.ScheduleDescription {
	l.t.Helper()
	d, err := l.schedule(id).Describe(l.t.Context())
	if err != nil || d.Schedule.State.Paused != paused || paused && d.Info.NumActions > 0 {
		l.t.Fatalf("schedule %s is %+v: %v", id, d, err)
	}
	return d
}

func TestOneInstallationManagesACluster(t *testing.T) {
	one := file{planes: 1, max: 3}
	afterCreation(t, "a second one has the same store", one, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.followed, l.forecast = false, nil
		first := l.addInstallation()
		l.wantBarred(ofAnother)
		l.wantOneReplacement()

		l.say("It stays refused while the first one is down.")
		first.worker.Kill()
		time.Sleep(3 * healing)
		l.wantNoWorkflows()
		second := l.goTo(first)
		l.startWorker()
		first = l.goTo(second)

		advice.Follow(l.t, answersYes(l.person("status", demo)), "neither backs it up", remedy.TakeOver(demo))
		time.Sleep(healing)
		l.wantManaged()
		l.wantSchedule(cluster.GitSourceID(fleet), false)

		l.say("The first one has stopped, and stays so while the second is down.")
		l.worker.Kill()
		l.goTo(first)
		l.wantBarred(ofAnother)
		if _, err := l.schedule(cluster.GitSourceID(fleet)).Describe(l.t.Context()); err == nil {
			l.t.Error("it still follows the source")
		}
	})

	afterCreation(t, "a second one has a copy of the store", one, func(l *life) {
		l.pass(2 * time.Minute)
		l.worker.Kill()
		swap := l.world.CopyStore()
		swap()
		first := l.addInstallation()
		l.wantBarred(ofAnother)
		l.ichor("recover", demo, "--take-over", "--yes")
		time.Sleep(healing)
		l.wantManaged()

		l.say("The first one comes back, and only the cluster can tell it.")
		swap()
		l.goTo(first)
		l.startWorker()
		l.wantOneReplacement()
		l.wantBarred(ofAnother)
	})

	afterCreation(t, "the store is restored", one, func(l *life) {
		restore, before := l.world.ArchiveStore(), l.file
		l.applyNow(file{planes: 1, max: 3, sysctl: 1})
		l.pass(2 * time.Minute)
		l.worker.Kill()
		restore()
		l.file = before
		l.startWorker()
		l.wantBarred("the store is outdated")
		since := len(l.world.Events())
		l.ichor("recover", demo, "--take-over", "--yes")
		time.Sleep(healing)
		l.wantManaged()
		l.applyNow(file{planes: 1, max: 3, sysctl: 1})
		l.wantNoneOf(since, world.Created, world.Deleted)
	})

	afterCreation(t, "the record names no owner", one, func(l *life) {
		l.worker.Kill()
		_, _, err := l.world.Observed().ChangeRecord(l.t.Context(), l.record().Ref, func(r *cluster.Record) { r.Temporal = cluster.TemporalNamespace{} })
		l.must(err)
		l.world.RemoveOwnerMark()
		since, first := len(l.world.Events()), l.addInstallation()
		time.Sleep(time.Minute)
		second := l.goTo(first)
		l.startWorker()
		time.Sleep(healing)
		l.wantManaged()
		if mark := l.world.OwnerMark(); mark.Namespace == "" || len(l.world.Events()) > since {
			l.t.Fatalf("the mark is %v after %v", mark, l.world.Events()[since:])
		}
		l.goTo(second)
		l.wantBarred(ofAnother)
	})
}

func TestTemporalHealsFromTheStore(t *testing.T) {
	afterCreation(t, "with sizes and pauses", file{planes: 1, max: 3, batch: true}, func(l *life) {
		ctx := l.t.Context()
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.followed, l.forecast = false, nil
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		l.must(l.client.SignalWorkflow(ctx, cluster.GroupID(demo, batch), "", api.SignalPause, api.ScaleRequest{}))
		l.must(l.schedule(cluster.SweepID(demo)).Pause(ctx, client.SchedulePauseOptions{}))
		time.Sleep(2 * healing)
		l.ichor("pause", demo+"/"+workers, "--reason", "an incident")
		l.ichor("source", "pause", fleet)

		since, backups := len(l.world.Events()), l.backupKeys()
		l.loseTemporal()
		l.says("Backups have stopped", "status", demo)
		l.says("Backups have stopped", "doctor")
		time.Sleep(healing + 3*time.Minute)
		if g := l.workerGroup(); g.Target != 3 || g.Paused == nil || g.Paused.Reason != "an incident" || !l.isPaused(batch) || l.isPaused(planes) {
			l.t.Fatalf("the group is %+v:\n%s", g, l.run("status", demo).out)
		}
		l.wantSchedule(cluster.SweepID(demo), true)
		if d := l.wantSchedule(cluster.GitSourceID(fleet), true); d.Schedule.Spec.Intervals[0].Every != readEvery {
			l.t.Errorf("the source is read every %s", d.Schedule.Spec.Intervals[0].Every)
		}
		if slices.Equal(backups, l.backupKeys()) {
			l.t.Error("there is no new backup")
		}

		l.say("What was resumed is not paused after the next loss.")
		l.ichor("resume", demo+"/"+workers)
		l.ichor("resume", demo+"/"+batch)
		l.ichor("source", "resume", fleet)
		l.loseTemporal()
		time.Sleep(healing + 3*time.Minute)
		l.wantManaged()
		l.wantSchedule(cluster.GitSourceID(fleet), false)
		l.wantNoneOf(since, world.Created, world.Deleted)
	})

	afterCreation(t, "an operation is cut off", file{planes: 1, max: 3}, func(l *life) {
		f := file{planes: 1, max: 3, talos: 1}
		l.applyDetached(f.String())
		l.soon("a worker node is upgraded", func() bool {
			return slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Talos == talosVersions[1] })
		})
		l.loseTemporal()
		time.Sleep(healing)
		since := len(l.world.Events())
		time.Sleep(4 * healing)
		if events := l.world.Events()[since:]; len(events) > 0 || len(l.operations()) > 0 || len(l.lostGroups()) > 0 {
			l.t.Fatalf("%v, by %v", events, l.operations())
		}
		l.says("a change has not finished", "status", demo)
		l.applyNow(f)
	})

	afterCreation(t, "a node dies meanwhile", file{planes: 1, max: 3}, func(l *life) {
		dead := l.names(workers)[0]
		l.loseTemporal()
		l.dies(dead, l.world.Kill)
		l.await("it is repaired", func() bool { return len(l.lostGroups()) == 0 && !l.exists(dead) && l.unhealthy() == "" })
	})

	afterCreation(t, "a group is below its min", file{planes: 1, max: 3, batch: true}, func(l *life) {
		l.loseTemporal()
		l.dies(l.names(batch)[0], l.world.Vanish)
		since := len(l.world.Events())
		l.wantNoneOf(since, world.Created, world.Deleted)
		l.says("fewer machines than its min", "status", demo)
		l.says("ichor resume "+demo+"/"+batch, "status", demo)
		l.ichor("resume", demo+"/"+batch)
		time.Sleep(healing)
		l.wantEvents(since, world.Created, 1)
	})

	afterCreation(t, "a group is terminated, and the sweeps are deleted", file{planes: 1, max: 3}, func(l *life) {
		since := len(l.world.Events())
		l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", "by mistake"))
		l.must(l.schedule(cluster.SweepID(demo)).Delete(l.t.Context()))
		l.pass(3 * healing)
		l.wantManaged()
		l.wantSchedule(cluster.SweepID(demo), false)
		l.wantNoneOf(since, world.Created, world.Deleted)
	})

	afterCreation(t, "the cluster is down", file{planes: 1, max: 3}, func(l *life) {
		l.ichor("pause", demo+"/"+workers)
		l.loseControlPlanes()
		time.Sleep(3 * healing)
		l.wantNoWorkflows()
		l.says("Backups have stopped", "status", demo)
		l.ichor("provision", "-f", "-")
		l.soon("the group is paused again", func() bool { return l.isPaused(workers) })
	})
}

func TestHealedGroupsRepairWhatFailedMeanwhile(t *testing.T) {
	for _, group := range []string{workers, planes} {
		afterCreation(t, "a machine of "+group+" is stopped", file{planes: 3, max: 3, stores: workers, repairsPlanes: true}, func(l *life) {
			node, since := l.names(group)[0], len(l.world.Events())
			l.loseTemporal()
			l.dies(node, l.world.SwitchOff)
			if l.wantNoneOf(since, world.Created, world.Deleted); !l.isReady(node) {
				l.t.Fatal("it is not started")
			}
		})
	}

	afterCreation(t, "a control plane dies", file{planes: 3, max: 3, repairsPlanes: true}, func(l *life) {
		dead := l.names(planes)[0]
		l.loseTemporal()
		l.dies(dead, l.world.Kill)
		if !l.within(2*time.Hour, func() bool { return len(l.lostGroups()) == 0 && !l.exists(dead) && l.unhealthy() == "" }) {
			l.t.Fatal("it is not replaced")
		}
	})
}

// None of these may look like an outdated store, to the owner or to a successor.
func TestOwnOperationsBarNobody(t *testing.T) {
	afterCreation(t, "one after the other", file{planes: 1, max: 3}, func(l *life) {
		goesOn := func() {
			l.t.Helper()
			time.Sleep(healing + 3*time.Minute)
			if rec, lost := l.record(), l.lostGroups(); !l.world.OwnerMark().Equal(rec.Mark()) || rec.Temporal.Outdated || len(lost) > 0 {
				l.t.Fatalf("the mark is %v, the record has %+v, and %s do not run", l.world.OwnerMark(), rec.Temporal, lost)
			}
		}
		goesOn()
		l.ichor("backup", demo)
		l.loseTemporal()
		goesOn()
		l.world.Vanish(l.names(planes)[0])
		l.ichor("restore", demo, "--yes") // the mark of the former namespace comes back
		goesOn()
		l.ichor("rotate", demo, "talos-ca", "kubernetes-ca", "--yes")
		goesOn()
		l.loseControlPlanes()
		l.ichor("recover", demo, "--yes")
		goesOn()
		l.loseTemporal()
		goesOn()
	})
}

// The former control planes have another etcd, and must stay off.
func TestRestoreIsCutOffWithTemporal(t *testing.T) {
	for name, c := range map[string]struct{ planes, stopped int }{"a stopped one": {1, 1}, "a lost one": {1, 0}, "two of three are stopped": {3, 2}} {
		afterCreation(t, name, file{planes: c.planes, max: 3, repairsPlanes: true}, func(l *life) {
			old := l.names(planes)
			l.ichor("backup", demo)
			for i, node := range old {
				if i < c.stopped {
					l.world.SwitchOff(node)
				} else {
					l.world.Vanish(node)
				}
			}
			l.ichor("restore", demo, "--yes", "--detach")
			for !slices.ContainsFunc(l.machines(planes), func(m world.Machine) bool { return !slices.Contains(old, m.Name) && m.Ready && m.EtcdMember }) {
				if time.Sleep(time.Second); l.idle() {
					l.t.Fatal("the restore has ended")
				}
			}
			l.loseTemporal()
			since := len(l.world.Events())
			l.wantNoneOf(since, world.Created, world.Deleted)
			if slices.ContainsFunc(l.machines(planes), func(m world.Machine) bool { return slices.Contains(old, m.Name) && m.Alive }) {
				l.t.Fatal("a former control plane was started")
			}
			advice.Follow(l.t, answersYes(l.person("status", demo)), "a restore has not finished", remedy.Restore(demo))
			time.Sleep(healing)
			if l.wantEvents(since, world.Created, 0); l.unhealthy() != "" {
				l.t.Fatal(l.unhealthy())
			}
		})
	}
}
