package ops

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// The times between two reads of a repository.
const (
	FollowEvery = time.Minute
	LeastEvery  = time.Second
)

// request stores a request for the next run of a source, and starts that now.
func (a sources) request(ctx context.Context, t client.Client, st *store.Store, src gitops.GitSource, r gitops.SourceRequest) error {
	if err := st.Sources().AddRequest(ctx, src, r); err != nil {
		return err
	}
	return EnsureSchedule(ctx, a.queue.Name(), t, st, src, 0)
}

// readTimeout limits one run for a source. It only takes so long if no worker runs.
const readTimeout = 24 * time.Hour

// EnsureSchedule makes sure that a source has a schedule, and starts a run now. The time between two runs changes only if every is not
// zero. A paused schedule stays paused. Both also hold for one that Temporal has lost, since the store has a copy.
func EnsureSchedule(ctx context.Context, queue string, t client.Client, st *store.Store, src gitops.GitSource, every time.Duration) error {
	had, err := st.Sources().Schedule(ctx, src)
	if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
		return err
	}
	id, op := cluster.GitSourceID(src.Name), "schedule source "+src.Name
	interval := cmp.Or(every, time.Duration(had.Every), FollowEvery)
	times := client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: interval}}}
	action := &client.ScheduleWorkflowAction{
		ID: id, Workflow: api.TypeFollowSource, TaskQueue: queue, WorkflowRunTimeout: readTimeout,
		Args: []any{api.FollowSourceInput{Source: src.Name}},
	}
	schedules := t.ScheduleClient()
	_, err = schedules.Create(ctx, client.ScheduleOptions{
		ID: id, Note: cmp.Or(had.Note, "syncs the Git source "+src.Name), Spec: times, Action: action, Paused: had.Paused, TriggerImmediately: !had.Paused,
	})
	if err == nil {
		had.Every = cluster.Duration(interval)
		return st.Sources().PutSchedule(ctx, src, had)
	}
	if !errors.Is(err, temporal.ErrScheduleAlreadyRunning) {
		return connect.CLI.Fault(op, err)
	}
	handle := schedules.GetHandle(ctx, id)
	err = handle.Update(ctx, client.ScheduleUpdateOptions{DoUpdate: func(in client.ScheduleUpdateInput) (*client.ScheduleUpdate, error) {
		next := in.Description.Schedule
		next.Action = action
		if every != 0 {
			next.Spec = &times
		}
		return &client.ScheduleUpdate{Schedule: &next}, nil
	}})
	if err != nil {
		return connect.CLI.Fault(op, err)
	}
	d, err := handle.Describe(ctx)
	if err != nil {
		return connect.CLI.Fault(op, err)
	}
	now := scheduleOf(d)
	if err := st.Sources().PutSchedule(ctx, src, now); err != nil || now.Paused {
		return err
	}
	return connect.CLI.Fault(op, handle.Trigger(ctx, client.ScheduleTriggerOptions{}))
}

// StoreSchedule copies the schedule of a source from Temporal to the store. Errors: NotFound if Temporal has none.
func StoreSchedule(ctx context.Context, t client.Client, st *store.Store, src gitops.GitSource) error {
	op := "read the schedule of source " + src.Name
	d, err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(src.Name)).Describe(ctx)
	switch {
	case runs.Ended(err):
		return fault.Wrap(fault.NotFound, op, err)
	case err != nil:
		return fault.Wrap(fault.Unavailable, op, err)
	}
	return st.Sources().PutSchedule(ctx, src, scheduleOf(d))
}

func scheduleOf(d *client.ScheduleDescription) (out store.SourceSchedule) {
	if spec := d.Schedule.Spec; spec != nil && len(spec.Intervals) > 0 {
		out.Every = cluster.Duration(spec.Intervals[0].Every)
	}
	if s := d.Schedule.State; s != nil && s.Paused {
		out.Paused, out.Note = true, s.Note
	}
	return out
}

// storePause stores the note of a source's pause, or the end of the pause if it is empty. Temporal may have lost the schedule.
func storePause(ctx context.Context, st *store.Store, src gitops.GitSource, note string) error {
	s, err := st.Sources().Schedule(ctx, src)
	if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
		return err
	}
	s.Paused, s.Note = note != "", note
	return st.Sources().PutSchedule(ctx, src, s)
}
