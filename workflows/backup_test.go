package workflows

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/attempt"
	backupact "github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/backup"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A damaged backup is taken again from another control plane. Only a proven one makes others expire, and a schedule
// ends with its cluster.
func TestBackupCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		phase     cluster.Phase
		scheduled bool
		damaged   int // how many control planes give a damaged one
		skipped   string
		want      fault.Kind
		says      string
		pruned    bool
	}{
		"asked":                     {phase: cluster.PhaseReady, says: "is stored and verified", pruned: true},
		"scheduled":                 {phase: cluster.PhaseReady, scheduled: true, says: "is stored and verified", pruned: true},
		"one is damaged":            {phase: cluster.PhaseReady, damaged: 1, says: "from demo-cp-2", pruned: true},
		"all are damaged":           {phase: cluster.PhaseReady, damaged: 3, want: fault.Invalid},
		"switched off":              {phase: cluster.PhaseReady, scheduled: true, skipped: "off", says: "nothing was stored"},
		"asked of a deleted one":    {phase: cluster.PhaseDeleted, want: fault.Conflict},
		"schedule of a deleted one": {phase: cluster.PhaseDeleted, scheduled: true, says: "its schedules end"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			provisionDemo(t, w, nil)
			w.change(func() { w.record.Phase = tc.phase })
			var without []string
			var keys []string
			pruned := false
			env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
				env := newEnv(t, w, cluster.SnapshotID("demo"), func(env *testsuite.TestWorkflowEnvironment) {
					register := func(name string, f any) { env.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name}) }
					register("TakeBackup", func(_ context.Context, in backupact.TakeBackupInput) (backupact.TakeBackupResult, error) {
						if in.Ref != w.record.Ref || in.At.IsZero() || in.Scheduled != tc.scheduled {
							t.Errorf("asked for %+v", in)
						}
						without = in.Without
						key := "backups/" + in.At.Format("05.000")
						keys = append(keys, key)
						return backupact.TakeBackupResult{
							Backup: cluster.StoredBackup{Key: key, Bytes: 1025}, Node: "demo-cp-" + string(rune('1'+len(in.Without))), Skipped: tc.skipped,
						}, nil
					})
					register("CheckBackup", func(_ context.Context, in backupact.CheckBackupInput) (backupact.CheckBackupResult, error) {
						proof := &cluster.BackupProof{EtcdSnapshot: cluster.EtcdSnapshot{Keys: 7}}
						if len(without) < tc.damaged {
							proof.Damage = "a page is missing"
						}
						return backupact.CheckBackupResult{Backup: cluster.StoredBackup{Key: in.Key, Bytes: 1025, Proof: proof}}, nil
					})
					register("PruneBackups", func(context.Context, backupact.PruneBackupsInput) (backupact.PruneBackupsResult, error) {
						pruned = true
						return backupact.PruneBackupsResult{Removed: 1}, nil
					})
				})
				env.ExecuteWorkflow(backup.BackupCluster, api.BackupInput{Cluster: "demo", Scheduled: tc.scheduled})
				return env
			})
			out, err := came[api.BackupResult](t, env)
			if runbook.KindOf(err) != tc.want || !strings.Contains(out.Message, tc.says) || pruned != tc.pruned {
				t.Errorf("%v, %+v, pruned %v", err, out, pruned)
			}
			slices.Sort(keys)
			if len(slices.Compact(keys)) != len(keys) {
				t.Errorf("a damaged backup was taken again under its name: %v", keys)
			}
		})
	}
}

// People are told when two backups in a row have failed by schedule, and when the next one succeeds.
func TestFailedBackupsArePublished(t *testing.T) {
	for name, tc := range map[string]struct {
		scheduled, before, fails bool
		// refused says that no etcd starts from the backup, and wasRefused the same of the one before.
		refused, wasRefused bool
		want                string
	}{
		"the first failure":              {scheduled: true, fails: true, want: "nothing"},
		"the second failure":             {scheduled: true, before: true, fails: true, want: "the last two backups have failed: no disk"},
		"a backup after failures":        {scheduled: true, before: true, want: "over"},
		"a backup as usual":              {scheduled: true, want: "over"},
		"a backup by command":            {want: "over"},
		"a backup by command that fails": {fails: true, want: "nothing"},
		"no etcd starts from it":         {scheduled: true, refused: true, want: "the latest backup failed its restore test: too old"},
		"etcd starts again":              {scheduled: true, wasRefused: true, want: "over"},
	} {
		t.Run(name, func(t *testing.T) {
			w := listening()
			provisionDemo(t, w, nil)
			w.change(func() { w.published = nil })
			env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
				env := newEnv(t, w, cluster.SnapshotID("demo"), func(env *testsuite.TestWorkflowEnvironment) {
					register := func(name string, f any) { env.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name}) }
					register("TakeBackup", func(context.Context, backupact.TakeBackupInput) (backupact.TakeBackupResult, error) {
						if tc.fails {
							return backupact.TakeBackupResult{}, attempt.ApplicationError(fault.New(fault.Invalid, "", "no disk"))
						}
						return backupact.TakeBackupResult{Backup: cluster.StoredBackup{Key: "one"}}, nil
					})
					register("CheckBackup", func(context.Context, backupact.CheckBackupInput) (backupact.CheckBackupResult, error) {
						proof := &cluster.BackupProof{}
						if tc.refused {
							proof.Refused = "too old"
						}
						return backupact.CheckBackupResult{Backup: cluster.StoredBackup{Key: "one", Proof: proof}}, nil
					})
					register("PruneBackups", func(context.Context, backupact.PruneBackupsInput) (backupact.PruneBackupsResult, error) {
						return backupact.PruneBackupsResult{}, nil
					})
				})
				if tc.before {
					env.SetLastError(errors.New("no control plane answers"))
				}
				if tc.wasRefused {
					env.SetLastCompletionResult(api.BackupResult{Backup: cluster.StoredBackup{Proof: &cluster.BackupProof{Refused: "too old"}}})
				}
				env.ExecuteWorkflow(api.TypeBackupCluster, api.BackupInput{Cluster: "demo", Scheduled: tc.scheduled})
				return env
			})
			if _, err := came[api.BackupResult](t, env); (err != nil) != tc.fails {
				t.Fatal(err)
			}
			got := "nothing"
			for _, u := range w.published {
				got = "over"
				for _, n := range u.Notices {
					got = n.What
				}
			}
			if got != tc.want {
				t.Errorf("published %q, want %q", got, tc.want)
			}
		})
	}
}

// People are told once when a cluster is not backed up any more although no backup fails, and once when it is again. That no etcd
// starts from the last backup stands on.
func TestStoppedBackupsArePublished(t *testing.T) {
	w := listening()
	w.objects["etcd"] = "runs"
	in := groupInput(1)
	in.Group, in.Role = cluster.ControlPlaneGroup, cluster.RoleControlPlane
	w.rev, w.record = 1, recordWith(in)
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, w, cluster.GroupID("demo", in.Group))
		set := func(when time.Duration, stopped *cluster.StoppedBackups) {
			env.RegisterDelayedCallback(func() { w.change(func() { w.unbacked = stopped }) }, when)
		}
		at := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
		set(5*time.Hour, &cluster.StoppedBackups{Last: at, Paused: "paused: too large"})
		set(15*time.Hour, nil)
		env.RegisterDelayedCallback(func() { end(demoRef)(env) }, 20*time.Hour)
		env.ExecuteWorkflow(api.TypeScaleNodeGroup, in)
		return env
	})
	if err := env.GetWorkflowError(); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, u := range w.published {
		if u.Subject != api.SubjectBackups {
			continue
		}
		text := "over"
		for _, n := range u.Notices {
			text = n.ID + ": " + n.What + " → " + string(n.Do)
		}
		got = append(got, text+"; keeps "+u.Keeps)
	}
	want := []string{
		"failed: the last complete backup is of 2026-11-01 12:00 UTC; backups are paused: too large → " +
			"resume them: temporal schedule toggle --unpause --schedule-id cluster/demo/snapshot; keeps refused",
		"over; keeps refused",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
