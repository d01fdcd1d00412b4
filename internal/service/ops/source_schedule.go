package ops

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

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
	return EnsureSchedule(ctx, a.queue, t, src.Name, 0)
}

// readTimeout limits one run for a source. It only takes so long if no worker runs.
const readTimeout = 24 * time.Hour

// EnsureSchedule makes sure that a source has a schedule, and starts a run now. The time between two runs
// of an existing schedule changes only if every is not zero. A paused schedule stays paused.
func EnsureSchedule(ctx context.Context, q *runs.TaskQueue, t client.Client, name string, every time.Duration) error {
	id, op := cluster.GitSourceID(name), "schedule source "+name
	times := client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: cmp.Or(every, FollowEvery)}}}
	action := &client.ScheduleWorkflowAction{
		ID: id, Workflow: api.TypeFollowSource, TaskQueue: q.Name(), WorkflowRunTimeout: readTimeout,
		Args: []any{api.FollowSourceInput{Source: name}},
	}
	schedules := t.ScheduleClient()
	_, err := schedules.Create(ctx, client.ScheduleOptions{
		ID: id, Note: "syncs the Git source " + name, Spec: times, Action: action, TriggerImmediately: true,
	})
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
	if err != nil || d.Schedule.State != nil && d.Schedule.State.Paused {
		return connect.CLI.Fault(op, err)
	}
	return connect.CLI.Fault(op, handle.Trigger(ctx, client.ScheduleTriggerOptions{}))
}
