package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// wantBarred requires that status and doctor say why the cluster is not managed here, that commands are refused, and that nothing runs.
func wantBarred(l *lives.Life, why string) {
	l.T.Helper()
	since := len(l.World.Events())
	for _, command := range []string{"apply -f - --yes", "backup demo", "delete demo --yes", "doctor"} {
		a := l.Run(strings.Fields(command)...)
		if text := a.Out + a.ErrOut; a.Code == 0 || !strings.Contains(text, why) || !strings.Contains(text, string(remedy.TakeOver(lives.Demo))) {
			l.T.Fatalf("ichor %s exits with %d:\n%s", command, a.Code, text)
		}
	}
	l.Says(why, "status", lives.Demo)
	time.Sleep(lives.Healing)
	l.WantNoWorkflows()
	l.WantNoneOf(since, world.Created, world.Deleted)
}

// wantOneReplacement loses a machine, which exactly one installation has to replace. Sweeps delete what their groups do not know.
func wantOneReplacement(l *lives.Life) {
	l.T.Helper()
	since := len(l.World.Events())
	l.Dies(l.Names(lives.Workers)[0], l.World.Vanish)
	time.Sleep(2*time.Hour + lives.Healing)
	l.WantEvents(since, world.Created, 1)
	l.WantEvents(since, world.Deleted, 0)
}

func schedule(l *lives.Life, id string) client.ScheduleHandle {
	return l.Client.ScheduleClient().GetHandle(l.T.Context(), id)
}

func wantSchedule(l *lives.Life, id string, paused bool) *client.ScheduleDescription {
	l.T.Helper()
	d, err := schedule(l, id).Describe(l.T.Context())
	if err != nil || d.Schedule.State.Paused != paused || paused && d.Info.NumActions > 0 {
		l.T.Fatalf("schedule %s is %+v: %v", id, d, err)
	}
	return d
}

func TestOneInstallationManagesACluster(t *testing.T) {
	one := lives.File{Planes: 1, Max: 3}
	lives.AfterCreation(t, "a second one has the same store", one, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		l.Followed, l.Forecast = false, nil
		first := l.AddInstallation()
		wantBarred(l, lives.OfAnother)
		wantOneReplacement(l)

		l.Say("It stays refused while the first one is down.")
		first.Worker.Kill()
		time.Sleep(3 * lives.Healing)
		l.WantNoWorkflows()
		second := l.GoTo(first)
		l.StartWorker()
		first = l.GoTo(second)

		advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), "neither backs it up", remedy.TakeOver(lives.Demo))
		time.Sleep(lives.Healing)
		l.WantManaged()
		wantSchedule(l, cluster.GitSourceID(lives.Fleet), false)

		l.Say("The first one has stopped, and stays so while the second is down.")
		l.Worker.Kill()
		l.GoTo(first)
		wantBarred(l, lives.OfAnother)
		if _, err := schedule(l, cluster.GitSourceID(lives.Fleet)).Describe(l.T.Context()); err == nil {
			l.T.Error("it still follows the source")
		}
	})

	lives.AfterCreation(t, "a second one has a copy of the store", one, func(l *lives.Life) {
		l.Pass(2 * time.Minute)
		l.Worker.Kill()
		swap := l.World.CopyStore()
		swap()
		first := l.AddInstallation()
		wantBarred(l, lives.OfAnother)
		l.Ichor("recover", lives.Demo, "--take-over", "--yes")
		time.Sleep(lives.Healing)
		l.WantManaged()

		l.Say("The first one comes back, and only the cluster can tell it.")
		swap()
		l.GoTo(first)
		l.StartWorker()
		wantOneReplacement(l)
		wantBarred(l, lives.OfAnother)
	})

	lives.AfterCreation(t, "the store is restored", one, func(l *lives.Life) {
		restore, before := l.World.ArchiveStore(), l.File
		l.ApplyNow(lives.File{Planes: 1, Max: 3, Sysctl: 1})
		l.Pass(2 * time.Minute)
		l.Worker.Kill()
		restore()
		l.File = before
		l.StartWorker()
		wantBarred(l, "the store is outdated")
		since := len(l.World.Events())
		l.Ichor("recover", lives.Demo, "--take-over", "--yes")
		time.Sleep(lives.Healing)
		l.WantManaged()
		l.ApplyNow(lives.File{Planes: 1, Max: 3, Sysctl: 1})
		l.WantNoneOf(since, world.Created, world.Deleted)
	})

	lives.AfterCreation(t, "the record names no owner", one, func(l *lives.Life) {
		l.Worker.Kill()
		_, _, err := l.World.Observed().ChangeRecord(l.T.Context(), l.Record().Ref, func(r *cluster.Record) { r.Temporal = cluster.TemporalNamespace{} })
		l.Must(err)
		l.World.RemoveOwnerMark()
		since, first := len(l.World.Events()), l.AddInstallation()
		time.Sleep(time.Minute)
		second := l.GoTo(first)
		l.StartWorker()
		time.Sleep(lives.Healing)
		l.WantManaged()
		if mark := l.World.OwnerMark(); mark.Namespace == "" || len(l.World.Events()) > since {
			l.T.Fatalf("the mark is %v after %v", mark, l.World.Events()[since:])
		}
		l.GoTo(second)
		wantBarred(l, lives.OfAnother)
	})
}

func TestTemporalHealsFromTheStore(t *testing.T) {
	lives.AfterCreation(t, "with sizes and pauses", lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		ctx := l.T.Context()
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		l.Followed, l.Forecast = false, nil
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		l.Must(l.Client.SignalWorkflow(ctx, cluster.GroupID(lives.Demo, lives.Batch), "", api.SignalPause, api.ScaleRequest{}))
		l.Must(schedule(l, cluster.SweepID(lives.Demo)).Pause(ctx, client.SchedulePauseOptions{}))
		time.Sleep(2 * lives.Healing)
		l.Ichor("pause", lives.Demo+"/"+lives.Workers, "--reason", "an incident")
		l.Ichor("source", "pause", lives.Fleet)

		since, backups := len(l.World.Events()), l.BackupKeys()
		l.LoseTemporal()
		l.Says("Backups have stopped", "status", lives.Demo)
		l.Says("Backups have stopped", "doctor")
		time.Sleep(lives.Healing + 3*time.Minute)
		if g := l.WorkerGroup(); g.Target != 3 || g.Paused == nil || g.Paused.Reason != "an incident" || !l.IsPaused(lives.Batch) || l.IsPaused(lives.Planes) {
			l.T.Fatalf("the group is %+v:\n%s", g, l.Run("status", lives.Demo).Out)
		}
		wantSchedule(l, cluster.SweepID(lives.Demo), true)
		if d := wantSchedule(l, cluster.GitSourceID(lives.Fleet), true); d.Schedule.Spec.Intervals[0].Every != lives.ReadEvery {
			l.T.Errorf("the source is read every %s", d.Schedule.Spec.Intervals[0].Every)
		}
		if slices.Equal(backups, l.BackupKeys()) {
			l.T.Error("there is no new backup")
		}

		l.Say("What was resumed is not paused after the next loss.")
		l.Ichor("resume", lives.Demo+"/"+lives.Workers)
		l.Ichor("resume", lives.Demo+"/"+lives.Batch)
		l.Ichor("source", "resume", lives.Fleet)
		l.LoseTemporal()
		time.Sleep(lives.Healing + 3*time.Minute)
		l.WantManaged()
		wantSchedule(l, cluster.GitSourceID(lives.Fleet), false)
		l.WantNoneOf(since, world.Created, world.Deleted)
	})

	lives.AfterCreation(t, "an operation is cut off", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := lives.File{Planes: 1, Max: 3, Talos: 1}
		l.ApplyDetached(f.String())
		l.Soon("a worker node is upgraded", func() bool {
			return slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Talos == lives.TalosVersions[1] })
		})
		l.LoseTemporal()
		time.Sleep(lives.Healing)
		since := len(l.World.Events())
		time.Sleep(4 * lives.Healing)
		if events := l.World.Events()[since:]; len(events) > 0 || len(l.Operations()) > 0 || len(l.LostGroups()) > 0 {
			l.T.Fatalf("%v, by %v", events, l.Operations())
		}
		l.Says("a change has not finished", "status", lives.Demo)
		l.ApplyNow(f)
	})

	lives.AfterCreation(t, "a node dies meanwhile", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		dead := l.Names(lives.Workers)[0]
		l.LoseTemporal()
		l.Dies(dead, l.World.Kill)
		l.Await("it is repaired", func() bool { return len(l.LostGroups()) == 0 && !l.Exists(dead) && l.Unhealthy() == "" })
	})

	lives.AfterCreation(t, "a group is below its min", lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		l.LoseTemporal()
		l.Dies(l.Names(lives.Batch)[0], l.World.Vanish)
		since := len(l.World.Events())
		l.WantNoneOf(since, world.Created, world.Deleted)
		l.Says("fewer machines than its min", "status", lives.Demo)
		l.Says("ichor resume "+lives.Demo+"/"+lives.Batch, "status", lives.Demo)
		l.Ichor("resume", lives.Demo+"/"+lives.Batch)
		time.Sleep(lives.Healing)
		l.WantEvents(since, world.Created, 1)
	})

	lives.AfterCreation(t, "a group is terminated, and the sweeps are deleted", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		since := len(l.World.Events())
		l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", "by mistake"))
		l.Must(schedule(l, cluster.SweepID(lives.Demo)).Delete(l.T.Context()))
		l.Pass(3 * lives.Healing)
		l.WantManaged()
		wantSchedule(l, cluster.SweepID(lives.Demo), false)
		l.WantNoneOf(since, world.Created, world.Deleted)
	})

	lives.AfterCreation(t, "the cluster is down", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("pause", lives.Demo+"/"+lives.Workers)
		l.LoseControlPlanes()
		time.Sleep(3 * lives.Healing)
		l.WantNoWorkflows()
		l.Says("Backups have stopped", "status", lives.Demo)
		l.Ichor("provision", "-f", "-")
		l.Soon("the group is paused again", func() bool { return l.IsPaused(lives.Workers) })
	})
}

func TestHealedGroupsRepairWhatFailedMeanwhile(t *testing.T) {
	for _, group := range []string{lives.Workers, lives.Planes} {
		lives.AfterCreation(t, "a machine of "+group+" is stopped", lives.File{Planes: 3, Max: 3, Stores: lives.Workers, RepairsPlanes: true},
			func(l *lives.Life) {
				node, since := l.Names(group)[0], len(l.World.Events())
				l.LoseTemporal()
				l.Dies(node, l.World.SwitchOff)
				if l.WantNoneOf(since, world.Created, world.Deleted); !l.IsReady(node) {
					l.T.Fatal("it is not started")
				}
			})
	}

	lives.AfterCreation(t, "a control plane dies", lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
		dead := l.Names(lives.Planes)[0]
		l.LoseTemporal()
		l.Dies(dead, l.World.Kill)
		if !l.Within(2*time.Hour, func() bool { return len(l.LostGroups()) == 0 && !l.Exists(dead) && l.Unhealthy() == "" }) {
			l.T.Fatal("it is not replaced")
		}
	})
}

// None of these may look like an outdated store, to the owner or to a successor.
func TestOwnOperationsBarNobody(t *testing.T) {
	lives.AfterCreation(t, "one after the other", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		goesOn := func() {
			l.T.Helper()
			time.Sleep(lives.Healing + 3*time.Minute)
			if rec, lost := l.Record(), l.LostGroups(); !l.World.OwnerMark().Equal(rec.Mark()) || rec.Temporal.Outdated || len(lost) > 0 {
				l.T.Fatalf("the mark is %v, the record has %+v, and %s do not run", l.World.OwnerMark(), rec.Temporal, lost)
			}
		}
		goesOn()
		l.Ichor("backup", lives.Demo)
		l.LoseTemporal()
		goesOn()
		l.World.Vanish(l.Names(lives.Planes)[0])
		l.Ichor("restore", lives.Demo, "--yes") // the mark of the former namespace comes back
		goesOn()
		l.Ichor("rotate", lives.Demo, "talos-ca", "kubernetes-ca", "--yes")
		goesOn()
		l.LoseControlPlanes()
		l.Ichor("recover", lives.Demo, "--yes")
		goesOn()
		l.LoseTemporal()
		goesOn()
	})
}

// The former control planes have another etcd, and must stay off.
func TestRestoreIsCutOffWithTemporal(t *testing.T) {
	for name, c := range map[string]struct{ planes, stopped int }{"a stopped one": {1, 1}, "a lost one": {1, 0}, "two of three are stopped": {3, 2}} {
		lives.AfterCreation(t, name, lives.File{Planes: c.planes, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
			old := l.Names(lives.Planes)
			l.Ichor("backup", lives.Demo)
			for i, node := range old {
				if i < c.stopped {
					l.World.SwitchOff(node)
				} else {
					l.World.Vanish(node)
				}
			}
			l.Ichor("restore", lives.Demo, "--yes", "--detach")
			for !slices.ContainsFunc(l.Machines(lives.Planes), func(m world.Machine) bool { return !slices.Contains(old, m.Name) && m.Ready && m.EtcdMember }) {
				if time.Sleep(time.Second); l.Idle() {
					l.T.Fatal("the restore has ended")
				}
			}
			l.LoseTemporal()
			since := len(l.World.Events())
			l.WantNoneOf(since, world.Created, world.Deleted)
			if slices.ContainsFunc(l.Machines(lives.Planes), func(m world.Machine) bool { return slices.Contains(old, m.Name) && m.Alive }) {
				l.T.Fatal("a former control plane was started")
			}
			advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), "a restore has not finished", remedy.Restore(lives.Demo))
			time.Sleep(lives.Healing)
			if l.WantEvents(since, world.Created, 0); l.Unhealthy() != "" {
				l.T.Fatal(l.Unhealthy())
			}
		})
	}
}
