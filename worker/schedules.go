package worker

import (
	"context"
	"errors"
	"hash/fnv"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
	backupflow "github.com/ichor-project/ichor/workflows/backup"
)

// scheduleTimeout limits a scheduled run: if it can never be decrypted, since its key is gone, it
// would prevent all later runs.
const scheduleTimeout = 24 * time.Hour

// schedules manages the Temporal Schedules of clusters for sweeps.
type schedules struct {
	temporal client.Client
	queue    string
}

// EnsureSchedule implements sweep.Schedules.
func (s schedules) EnsureSchedule(ctx context.Context, ref cluster.Ref, settings wire.SweepSettings) error {
	return s.ensure(ctx, s.sweep(ref, settings))
}

// RenewSchedule implements sweep.Schedules.
func (s schedules) RenewSchedule(ctx context.Context, ref cluster.Ref, settings wire.SweepSettings) error {
	return s.update(ctx, s.sweep(ref, settings))
}

// DeleteSchedule implements sweep.Schedules.
func (s schedules) DeleteSchedule(ctx context.Context, ref cluster.Ref) error {
	return s.delete(ctx, cluster.SweepID(ref.Name))
}

func (s schedules) sweep(ref cluster.Ref, settings wire.SweepSettings) client.ScheduleOptions {
	return s.options(cluster.SweepID(ref.Name), "finds machines of cluster "+ref.Name+" that no group claims",
		spread(ref, settings.Every), api.TypeSweepOrphans, api.SweepInput{Cluster: ref, Settings: settings})
}

// spread gives each cluster times of its own. Temporal counts intervals from the same moment for all
// schedules, so without an offset a thousand clusters would use the store, or the request rate of their
// account, at once.
func spread(ref cluster.Ref, every time.Duration) client.ScheduleIntervalSpec {
	h := fnv.New64a()
	_, _ = h.Write([]byte(ref.UID)) // never fails
	return client.ScheduleIntervalSpec{Every: every, Offset: time.Duration(h.Sum64() % uint64(every)).Truncate(time.Second)}
}

// options describes a schedule that starts a workflow. Both have the same id.
func (s schedules) options(id, note string, times client.ScheduleIntervalSpec, workflow string, in any,
	attributes ...temporal.SearchAttributeUpdate,
) client.ScheduleOptions {
	return client.ScheduleOptions{
		ID: id, Note: note, Spec: client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{times}},
		Action: &client.ScheduleWorkflowAction{
			ID: id, Workflow: workflow, TaskQueue: s.queue, WorkflowRunTimeout: scheduleTimeout, Args: []any{in},
			TypedSearchAttributes: temporal.NewSearchAttributes(attributes...),
		},
	}
}

// ensure creates a schedule, or updates the existing one. One that is deleted in between is an error,
// so that the next attempt creates it.
func (s schedules) ensure(ctx context.Context, o client.ScheduleOptions) error {
	_, err := s.temporal.ScheduleClient().Create(ctx, o)
	if errors.Is(err, temporal.ErrScheduleAlreadyRunning) {
		err = s.change(ctx, o)
	}
	return connect.Worker.Fault("create schedule "+o.ID, err)
}

// ensurePaused is ensure, and pauses the schedule if its id is among some pauses.
func (s schedules) ensurePaused(ctx context.Context, o client.ScheduleOptions, pauses map[string]cluster.Pause) error {
	pause, paused := pauses[o.ID]
	o.Paused, o.TriggerImmediately = paused, o.TriggerImmediately && !paused
	if err := s.ensure(ctx, o); err != nil || !paused {
		return err
	}
	err := s.temporal.ScheduleClient().GetHandle(ctx, o.ID).Pause(ctx, client.SchedulePauseOptions{Note: pause.Reason})
	return connect.Worker.Fault("pause schedule "+o.ID, err)
}

// update changes a schedule. An absent one is success.
func (s schedules) update(ctx context.Context, o client.ScheduleOptions) error {
	return unlessAbsent("update schedule "+o.ID, s.change(ctx, o))
}

// change sets the times and the action of a schedule. A paused one stays paused.
func (s schedules) change(ctx context.Context, o client.ScheduleOptions) error {
	return s.temporal.ScheduleClient().GetHandle(ctx, o.ID).Update(ctx, client.ScheduleUpdateOptions{
		DoUpdate: func(in client.ScheduleUpdateInput) (*client.ScheduleUpdate, error) {
			next := in.Description.Schedule
			next.Spec, next.Action = &o.Spec, o.Action
			if next.Policy != nil && o.CatchupWindow > 0 {
				next.Policy.CatchupWindow = o.CatchupWindow
			}
			return &client.ScheduleUpdate{Schedule: &next}, nil
		},
	})
}

func (s schedules) delete(ctx context.Context, id string) error {
	return unlessAbsent("delete schedule "+id, s.temporal.ScheduleClient().GetHandle(ctx, id).Delete(ctx))
}

// unlessAbsent returns an error of Temporal, or nil when the schedule does not exist.
func unlessAbsent(op string, err error) error {
	if _, absent := errors.AsType[*serviceerror.NotFound](err); absent {
		return nil
	}
	return connect.Worker.Fault(op, err)
}

// backups manages the Temporal Schedules for backups of etcd: one for each cluster, and one that deletes those of
// deleted clusters.
type backups struct{ schedules }

// EnsureBackups implements backup.BackupSchedules. The schedule has the id of the snapshots that older releases
// stored.
func (s backups) EnsureBackups(ctx context.Context, ref cluster.Ref, every time.Duration) error {
	return s.ensureBackups(ctx, ref, every, nil)
}

func (s backups) ensureBackups(ctx context.Context, ref cluster.Ref, every time.Duration, pauses map[string]cluster.Pause) error {
	if err := s.ensureExpiry(ctx); err != nil {
		return err
	}
	if every <= 0 {
		return s.DeleteBackups(ctx, ref)
	}
	o := s.options(cluster.SnapshotID(ref.Name), "backs up etcd of cluster "+ref.Name, spread(ref, every), api.TypeBackupCluster,
		api.BackupInput{Cluster: ref.Name, Scheduled: true}, backupflow.Attributes(ref.Name)...)
	o.CatchupWindow = every     // after an outage of Temporal one backup is enough
	o.TriggerImmediately = true // when it is created, so that a new cluster is not without a backup for an interval
	if err := s.catchUp(ctx, ref, every); err != nil {
		return err
	}
	return s.ensurePaused(ctx, o, pauses)
}

// catchUp starts a backup if the last one will be too old for the new schedule. It does so before the update: a worker that is killed
// in between starts another one, not none. The former schedule cannot start it, since that may have the workflow of older releases.
func (s backups) catchUp(ctx context.Context, ref cluster.Ref, every time.Duration) error {
	former, err := s.BackupSchedule(ctx, ref)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil
	case err != nil:
		return err
	case former.Paused != "" || former.Every <= every && !former.Outdated:
		return nil
	}
	_, err = s.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID:        cluster.SnapshotID(ref.Name) + "-" + time.Now().UTC().Format(time.RFC3339), // as Temporal names those of the schedule
		TaskQueue: s.queue, WorkflowRunTimeout: scheduleTimeout,
	}, api.TypeBackupCluster, api.BackupInput{Cluster: ref.Name, Scheduled: true})
	return connect.Worker.Fault("start "+api.TypeBackupCluster, err)
}

// DeleteBackups implements backup.BackupSchedules.
func (s backups) DeleteBackups(ctx context.Context, ref cluster.Ref) error {
	return s.delete(ctx, cluster.SnapshotID(ref.Name))
}

// BackupSchedule implements backup.BackupSchedules.
func (s backups) BackupSchedule(ctx context.Context, ref cluster.Ref) (backup.BackupSchedule, error) {
	const op = "read the schedule of backups"
	d, err := s.temporal.ScheduleClient().GetHandle(ctx, cluster.SnapshotID(ref.Name)).Describe(ctx)
	if _, absent := errors.AsType[*serviceerror.NotFound](err); absent {
		return backup.BackupSchedule{}, fault.Wrap(fault.NotFound, op, err)
	}
	if err != nil {
		return backup.BackupSchedule{}, connect.Worker.Fault(op, err)
	}
	out := backup.BackupSchedule{Created: d.Info.CreatedAt, Paused: api.PauseText(d.Schedule.State)}
	if spec := d.Schedule.Spec; spec != nil && len(spec.Intervals) > 0 {
		out.Every = spec.Intervals[0].Every
	}
	action, ok := d.Schedule.Action.(*client.ScheduleWorkflowAction)
	out.Outdated = !ok || action.Workflow != api.TypeBackupCluster
	return out, nil
}

// ensureExpiry creates the schedule of ExpireBackups unless it exists. It is never updated, since all clusters share it
// and concurrent updates conflict; without an argument it needs no key either.
func (s backups) ensureExpiry(ctx context.Context) error {
	_, err := s.temporal.ScheduleClient().Create(ctx, client.ScheduleOptions{
		ID: api.ExpireBackupsID, Note: "deletes backups of deleted clusters",
		Spec: client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: 24 * time.Hour}}},
		Action: &client.ScheduleWorkflowAction{
			ID: api.ExpireBackupsID, Workflow: api.TypeExpireBackups, TaskQueue: s.queue, WorkflowRunTimeout: scheduleTimeout,
		},
	})
	if errors.Is(err, temporal.ErrScheduleAlreadyRunning) {
		return nil
	}
	return connect.Worker.Fault("create schedule "+api.ExpireBackupsID, err)
}
