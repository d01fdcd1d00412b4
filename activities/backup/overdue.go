package backup

import (
	"cmp"
	"context"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/backupplan"
)

// Overdue returns since when a cluster is not backed up any more, nil while it is. known is the previous result, which stays if the
// store or Temporal is unreachable. It returns within seconds, since the watch of the cluster's nodes waits for it.
func Overdue(ctx context.Context, b *Backups, ref cluster.Ref, known *cluster.StoppedBackups) *cluster.StoppedBackups {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	out, err := b.stopped(ctx, ref, known)
	if err == nil {
		return out
	}
	activity.GetLogger(ctx).Warn("cannot determine whether the cluster is backed up", "cluster", ref.Name, "error", err)
	return cmp.Or(known, &cluster.StoppedBackups{Unread: err.Error()})
}

// stopped compares the newest proven backup of a cluster with its schedule. A schedule that is missing is created again: who wants
// no backups says so in the spec or pauses it. One that is not as the settings want it is updated, and what is known stays: the last
// backup has the age that the former settings allow.
func (b *Backups) stopped(ctx context.Context, ref cluster.Ref, known *cluster.StoppedBackups) (*cluster.StoppedBackups, error) {
	rec, _, err := activities.ReadRecord(ctx, b.Store, ref)
	if err != nil {
		return nil, err
	}
	every := rec.Spec.Backup.Interval(b.Settings.Every)
	if every <= 0 || rec.Phase != cluster.PhaseReady {
		return nil, nil
	}
	schedule, err := b.Schedules.BackupSchedule(ctx, ref)
	switch {
	case fault.Is(err, fault.NotFound):
		activity.GetLogger(ctx).Warn("the schedule of backups was missing", "cluster", ref.Name)
		return known, b.Schedules.EnsureBackups(ctx, ref, every)
	case err != nil:
		return nil, err
	case schedule.Every > every || schedule.Outdated || schedule.Every != every && rec.Spec.Backup.Interval(0) == every:
		// A longer interval that is only this worker's setting is left to sweeps: other workers may have another one.
		return known, b.Schedules.EnsureBackups(ctx, ref, every)
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err != nil {
		return nil, err
	}
	last, err := b.noteNewest(ctx, backups, rec)
	if err != nil {
		return nil, err
	}
	times := backupplan.BackupTimes{Last: last, Since: schedule.Created, Every: every, Paused: schedule.Paused != ""}
	if known.Missing() { // only a backup ends that, not a new schedule
		times.Since = rec.CreatedAt
	}
	if !backupplan.BackupsStopped(times, b.Now()) {
		return nil, nil
	}
	return &cluster.StoppedBackups{Last: last, Paused: schedule.Paused}, nil
}

// noteNewest returns the time of the newest proven backup, zero for none, and reports it as a metric. Until a new store has one, that
// is in a former store.
func (b *Backups) noteNewest(ctx context.Context, backups BackupStore, rec cluster.Record) (time.Time, error) {
	proven := cluster.StoredBackup.Usable
	last, err := backups.LastBackup(ctx, rec.Ref, proven)
	for i := len(rec.Former.Backups) - 1; i >= 0 && err == nil && last == nil; i-- {
		last = b.newestFormer(ctx, rec.Ref, rec.Former.Backups[i], proven)
	}
	switch {
	case err != nil:
		return time.Time{}, err
	case last == nil:
		b.report(ctx, rec, rec.CreatedAt) // a cluster whose backups fail from the start is reported, too
		return time.Time{}, nil
	}
	b.report(ctx, rec, last.At)
	return last.At, nil
}

// newestFormer returns the newest backup in a former store. One that does not answer counts as empty: it may be the reason for the
// new store, which has to get backups.
func (b *Backups) newestFormer(ctx context.Context, ref cluster.Ref, where string, wanted func(cluster.StoredBackup) bool) *cluster.StoredBackup {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	former, err := b.Stores.OpenFormer(ctx, where)
	if err != nil {
		return nil
	}
	last, err := former.LastBackup(ctx, ref, wanted)
	if err != nil {
		return nil
	}
	return last
}

func (b *Backups) report(ctx context.Context, rec cluster.Record, at time.Time) {
	tags, life := b.gauge(rec)
	b.newest.Report(ctx, MetricLastBackup, tags, float64(at.Unix()), life)
}

// gauge returns the tags of a cluster's gauge, and how long it stays without another report.
func (b *Backups) gauge(rec cluster.Record) (tags map[string]string, life time.Duration) {
	return map[string]string{"cluster": rec.Ref.Name}, 4 * max(rec.Spec.Backup.Interval(b.Settings.Every), cluster.DefaultBackupInterval)
}

// MetricLastBackup is the gauge with the time of the newest proven backup, by cluster.
const MetricLastBackup = "ichor_last_backup_timestamp_seconds"
