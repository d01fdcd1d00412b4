package activities

import (
	"cmp"
	"context"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
)

// seeBackups returns whether the cluster is not backed up any more, nil while it is. Backups that cannot be read count as missing.
func (w *Watch) seeBackups(ctx context.Context, in WatchNodesInput) *cluster.StoppedBackups {
	unread := in.Known.Backups != nil && !in.Known.Backups.Missing() // it may pass before people are told
	if !in.Etcd || w.Backups == nil || activity.GetInfo(ctx).Attempt%nodesPerEtcd != 1 && !unread {
		return in.Known.Backups
	}
	return Overdue(ctx, w.Backups, in.Cluster, in.Known.Backups)
}

// Overdue returns since when a cluster is not backed up any more, nil while it is. known is the previous result, which stays if the
// store or Temporal is unreachable. It returns within seconds, since the watch of the cluster's nodes waits for it.
func Overdue(ctx context.Context, b *Backups, ref cluster.Ref, known *cluster.StoppedBackups) *cluster.StoppedBackups {
	ctx, cancel := within(ctx, factsTimeout)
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
	rec, _, err := readRecord(ctx, b.Store, ref)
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
	times := plan.BackupTimes{Last: last, Since: schedule.Created, Every: every, Paused: schedule.Paused != ""}
	if known.Missing() { // only a backup ends that, not a new schedule
		times.Since = rec.CreatedAt
	}
	if !plan.BackupsStopped(times, b.Now()) {
		return nil, nil
	}
	return &cluster.StoppedBackups{Last: last, Paused: schedule.Paused}, nil
}
