package clusterview

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/backupplan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// BackupState is what `ichor status` shows of backups.
type BackupState struct {
	// Last is the newest backup that was read again and is complete; nil for none.
	Last *cluster.StoredBackup `json:"last,omitempty"`
	// Every is the time between two backups; empty when none are scheduled, or that is not known.
	Every string `json:"every,omitempty"`
	// Paused is the note of who paused the schedule, or that it is paused.
	Paused string `json:"paused,omitempty"`

	every time.Duration
	since time.Time // when the schedule was created, or the cluster
	// Unscheduled says that the spec or the workers switch backups off.
	Unscheduled bool `json:"unscheduled,omitempty"`
}

// readBackups reads the newest proven backup. A store that does not answer is part of the answer.
func (s *ClusterStatus) readBackups(ctx context.Context, in runs.Installation, st *store.Store, rec cluster.Record) {
	if rec.Phase != cluster.PhaseReady {
		return
	}
	loss, err := LossProblems(ctx, st, time.Now())
	if s.loss = loss; err != nil {
		s.Unknown = append(s.Unknown, "the store's mirror: "+err.Error())
	}
	s.Backup = &BackupState{since: rec.CreatedAt}
	proven := cluster.StoredBackup.Usable
	a := &backupfind.Finder{Installation: in}
	defer a.Close()
	backups, err := a.BackupStore(ctx, st, rec)
	if err == nil {
		s.Backup.Last, err = backups.Backups().Last(ctx, rec.Ref, proven)
	}
	// Until a new store has a backup, the newest one is in a former store.
	for i := len(rec.Former.Backups) - 1; i >= 0 && err == nil && s.Backup.Last == nil; i-- {
		if former, gone := a.StoreAt(ctx, st, rec.Former.Backups[i]); gone == nil {
			s.Backup.Last, err = former.Backups().Last(ctx, rec.Ref, proven)
		}
	}
	if err != nil {
		s.Backup, s.Unknown = nil, append(s.Unknown, "backups: "+err.Error())
	}
}

// queryBackups asks Temporal how often the cluster is backed up, and what has become of the last attempts.
func (s *ClusterStatus) queryBackups(ctx context.Context, t client.Client, payloads converter.DataConverter) {
	if s.Phase != cluster.PhaseReady {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	b := cmp.Or(s.Backup, new(BackupState)) // runs are known also if their store is not, which may be why they fail
	succeeded := b.LastAt()
	d, err := t.ScheduleClient().GetHandle(ctx, cluster.SnapshotID(s.Cluster.Name)).Describe(ctx)
	switch {
	case runs.Ended(err):
		b.Unscheduled = true
	case err != nil:
		s.Unknown = append(s.Unknown, "schedule of backups: "+connect.Message(err).Error())
	default:
		b.takeSchedule(d)
		// The time of a backup is the start of its run, which the schedule notes a moment later.
		if all := d.Info.RecentActions; len(all) > 0 && all[len(all)-1].StartWorkflowResult != nil && all[len(all)-1].ActualTime.Sub(succeeded) > time.Second {
			succeeded = s.addAttempt(ctx, t, payloads, BackupAttempt{WorkflowID: all[len(all)-1].StartWorkflowResult.WorkflowID, Scheduled: true}, succeeded)
		}
	}
	s.addAttempt(ctx, t, payloads, BackupAttempt{WorkflowID: cluster.SnapshotID(s.Cluster.Name)}, succeeded)
}

func (b *BackupState) takeSchedule(d *client.ScheduleDescription) {
	if spec := d.Schedule.Spec; spec != nil && len(spec.Intervals) > 0 {
		b.every = spec.Intervals[0].Every
		b.Every = b.every.String()
	}
	b.Paused = api.PauseText(d.Schedule.State)
	if d.Info.CreatedAt.After(b.since) {
		b.since = d.Info.CreatedAt
	}
}

// backupProblem says that the cluster is not backed up any more, or that no etcd starts from the last backup.
func (s ClusterStatus) backupProblem(now time.Time) []report.Problem {
	b, name := s.Backup, s.Cluster.Name
	if b == nil || b.every == 0 {
		return s.backupsSeen()
	}
	times, last := backupplan.BackupTimes{Since: b.since, Every: b.every, Paused: b.Paused != ""}, ""
	if b.Last != nil {
		times.Last, last = b.Last.At, b.Last.At.Local().Format(time.DateTime)
	}
	if !backupplan.BackupsStopped(times, now) {
		if b.Last != nil && b.Last.Proof.Refused != "" {
			return []report.Problem{{
				What:    "the latest backup failed its restore test: " + b.Last.Proof.Refused,
				Do:      "update the workers or their etcd binary, then run: " + remedy.Backup(name),
				Actions: report.Actions(report.ActionBackup),
			}}
		}
		// The workers may lack the access that this command has, and remember missing backups when a schedule is created anew.
		if b.Last == nil || now.Sub(b.Last.At) > b.every {
			return s.backupsSeen()
		}
		return nil
	}
	stopped := api.BackupsStopped(s.cli, name, last, b.Paused)
	return []report.Problem{{What: stopped.What, Do: stopped.Do, Actions: report.Actions(report.ActionBackup)}}
}

// backupsSeen is the problem of the backups as the workers have last seen it.
func (s ClusterStatus) backupsSeen() []report.Problem {
	for _, g := range s.Groups {
		if g.Backups != nil {
			n := api.BackupsNotice(s.cli, s.Cluster.Name, *g.Backups)
			return []report.Problem{{What: n.What, Do: n.Do, Actions: report.Actions(report.ActionBackup)}}
		}
	}
	return nil
}

// String is the row of the record.
func (b *BackupState) String() string {
	out := "none yet"
	if b.Last != nil {
		out = fmt.Sprintf("%s, %d objects", b.Last.At.Local().Format(time.DateTime), b.Last.Proof.Keys)
	}
	switch {
	case b.Paused != "":
		return out + "; " + b.Paused
	case b.Every != "":
		return out + "; every " + b.Every
	case b.Unscheduled:
		return out + "; none scheduled"
	}
	return out
}
