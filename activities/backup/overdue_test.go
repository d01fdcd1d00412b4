package backup

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// backupSchedule is the schedule of a cluster's backups.
type backupSchedule struct {
	BackupSchedules
	now BackupSchedule
	err error
	// made is the interval of the one that was created or updated.
	made time.Duration
}

// That a cluster is not backed up any more is noticed without a run of its schedule, which may be paused or missing.
func TestOverdue(t *testing.T) {
	now := time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)
	ago := func(hours int) time.Time { return now.Add(-time.Duration(hours) * time.Hour) }
	old := &cluster.StoppedBackups{Last: ago(3)}
	for name, tc := range map[string]struct {
		last     time.Time // of the backups
		schedule backupSchedule
		change   func(*fixture.Cluster, *fakeStores)
		known    *cluster.StoppedBackups
		want     *cluster.StoppedBackups
		made     time.Duration
	}{
		"backed up": {last: ago(1)},
		"too old":   {last: ago(3), want: old},
		"paused": {
			last: ago(2), schedule: backupSchedule{now: BackupSchedule{Paused: "paused"}},
			want: &cluster.StoppedBackups{Last: ago(2), Paused: "paused"},
		},
		"over":           {last: ago(1), known: old},
		"just recovered": {last: ago(9), schedule: backupSchedule{now: BackupSchedule{Created: ago(1)}}},
		"the schedule is missing": {
			last: ago(9), schedule: backupSchedule{err: fault.New(fault.NotFound, "read", "there is none")}, known: old, want: old, made: time.Hour,
		},
		"the interval becomes shorter": {last: ago(3), schedule: backupSchedule{now: BackupSchedule{Every: 24 * time.Hour}}, made: time.Hour},
		"the interval becomes longer": {
			last: ago(3), schedule: backupSchedule{now: BackupSchedule{Every: time.Minute}}, known: old, want: old, made: time.Hour,
			change: func(s *fixture.Cluster, _ *fakeStores) {
				s.Rec.Spec.Backup = &cluster.Backup{Every: cluster.Duration(time.Hour)}
			},
		},
		"another worker has a shorter interval": {last: ago(1), schedule: backupSchedule{now: BackupSchedule{Every: time.Minute}}},
		"the schedule is of an older release": {
			last: ago(9), schedule: backupSchedule{now: BackupSchedule{Outdated: true}}, made: time.Hour,
		},
		"Temporal does not answer": {last: ago(9), schedule: backupSchedule{err: fault.New(fault.Unavailable, "read", "no answer")}, known: old, want: old},
		"the store does not answer": {
			change: func(s *fixture.Cluster, stores *fakeStores) {
				s.Rec.Spec.Backup, stores.broken = &cluster.Backup{Where: "s3://elsewhere"}, "s3://elsewhere"
			},
			known: old, want: old,
		},
		"a new schedule has made none yet": {
			last: ago(3), schedule: backupSchedule{now: BackupSchedule{Created: ago(1)}}, known: old, want: old,
		},
		"the schedule cannot be read": {
			last: ago(1), schedule: backupSchedule{err: fault.New(fault.Unauthorized, "read", "refused")},
			want: &cluster.StoppedBackups{Unread: "read: refused"},
		},
		"it can be read again": {last: ago(1), known: &cluster.StoppedBackups{Unread: "read: refused"}},
		"the store is new": {last: ago(1), change: func(s *fixture.Cluster, _ *fakeStores) {
			s.Rec.Spec.Backup, s.Rec.Former.Backups = &cluster.Backup{Where: "s3://new"}, []string{""}
		}},
		"switched off":        {last: ago(9), known: old, change: func(s *fixture.Cluster, _ *fakeStores) { s.Rec.Spec.Backup = &cluster.Backup{Off: true} }},
		"it is being deleted": {last: ago(9), known: old, change: func(s *fixture.Cluster, _ *fakeStores) { s.Rec.Phase = cluster.PhaseDeleting }},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			s.Rec.Phase = cluster.PhaseReady
			stores := newStores(s)
			if tc.change != nil {
				tc.change(s, stores)
			}
			b := backupsOf(s, stores, missingPrograms)
			if tc.schedule.now.Every == 0 {
				tc.schedule.now.Every = time.Hour
			}
			b.Schedules = &tc.schedule
			if !tc.last.IsZero() {
				kept, err := stores.Open(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				key := backupPrefix(fixture.Ref) + wire.ScheduledSnapshot + tc.last.Format(wire.SnapshotTime)
				kept.(*fakeStore).bodies[key], kept.(*fakeStore).proofs[key] = "x", cluster.BackupProof{At: tc.last}
			}
			got, err := fixture.Act(t, func(ctx context.Context, ref cluster.Ref) (*cluster.StoppedBackups, error) {
				return Overdue(ctx, b, ref, tc.known), nil
			}, fixture.Ref)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || tc.schedule.made != tc.made {
				t.Errorf("created or updated a schedule with %s, want %s\n%s", tc.schedule.made, tc.made, diff)
			}
		})
	}
}
