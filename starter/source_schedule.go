package starter

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// readTimeout limits one run for a source. It only takes so long if no worker runs.
const readTimeout = 24 * time.Hour

// ensureSchedule makes sure that a source has a schedule, and starts a run now. The time between two runs
// of an existing schedule changes only if every is not zero. A paused schedule stays paused.
func (a sourceCommands) ensureSchedule(ctx context.Context, t client.Client, name string, every time.Duration) error {
	id, op := cluster.GitSourceID(name), "schedule source "+name
	times := client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: cmp.Or(every, followEvery)}}}
	action := &client.ScheduleWorkflowAction{
		ID: id, Workflow: api.TypeFollowSource, TaskQueue: a.cfg.TaskQueue, WorkflowRunTimeout: readTimeout,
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

// schedule is the state of a source's schedule in Temporal.
type schedule struct {
	Paused bool `json:"paused,omitempty"`
	// Checked is when the last run began.
	Checked time.Time `json:"checked,omitzero"`
	// Unknown says why the schedule is not known.
	Unknown string `json:"unknown,omitempty"`

	// every is the time between two runs.
	every time.Duration
}

// schedule reads the schedule of a source.
func (a sourceCommands) schedule(ctx context.Context, t client.Client, name string) schedule {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	d, err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Describe(ctx)
	if missing(err) {
		return schedule{Unknown: "Temporal has no schedule for it; make one with: " + string(remedy.ScheduleSource(name))}
	}
	if err != nil {
		return schedule{Unknown: connect.CLI.Fault("read the schedule", err).Error()}
	}
	out := schedule{Paused: d.Schedule.State != nil && d.Schedule.State.Paused}
	if spec := d.Schedule.Spec; spec != nil && len(spec.Intervals) > 0 {
		out.every = spec.Intervals[0].Every
	}
	if recent := d.Info.RecentActions; len(recent) > 0 {
		out.Checked = recent[len(recent)-1].ActualTime
	}
	return out
}

func missing(err error) bool {
	_, ok := errors.AsType[*serviceerror.NotFound](err)
	return ok
}
