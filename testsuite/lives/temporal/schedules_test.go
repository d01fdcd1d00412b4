package temporal_test

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// scheduled obeys, and adds what it knows of earlier runs to its result.
func scheduled(ctx workflow.Context) (string, error) {
	var last string
	_ = workflow.GetLastCompletionResult(ctx, &last)
	order, err := obey(ctx)
	return fmt.Sprintf("%s after (%s), failed: %t", order, last, workflow.GetLastError(ctx) != nil), err
}

func (s *stage) scheduleOptions(every, offset time.Duration) client.ScheduleOptions {
	return client.ScheduleOptions{
		ID: s.id("schedule"), Note: "note", Spec: client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: every, Offset: offset}}},
		Action: &client.ScheduleWorkflowAction{ID: s.id("run"), Workflow: scheduled, TaskQueue: s.queue},
	}
}

func (s *stage) createSchedule(o client.ScheduleOptions) client.ScheduleHandle {
	s.Helper()
	h, err := s.ScheduleClient().Create(s.ctx, o)
	require.NoError(s, err)
	return h
}

func (s *stage) schedule(h client.ScheduleHandle) *client.ScheduleDescription {
	s.Helper()
	d, err := h.Describe(s.ctx)
	require.NoError(s, err)
	return d
}

// action waits for the nth start of a schedule, which must be its last.
func (s *stage) action(h client.ScheduleHandle, n int) client.ScheduleActionResult {
	s.Helper()
	var info client.ScheduleInfo
	s.until("the schedule starts a run", func() bool {
		info = s.schedule(h).Info
		return info.NumActions >= n
	})
	require.Len(s, info.RecentActions, n)
	return info.RecentActions[n-1]
}

// finish gives an order to a scheduled run, and returns its result.
func (s *stage) finish(a client.ScheduleActionResult, order string) (out string) {
	s.Helper()
	id := a.StartWorkflowResult.WorkflowID
	require.NoError(s, s.SignalWorkflow(s.ctx, id, "", "order", order))
	if err := s.GetWorkflow(s.ctx, id, "").Get(s.ctx, &out); err != nil {
		return as[*sdk.ApplicationError](s, err).Type()
	}
	return out
}

func schedulesStartOneRunAtATime(s *stage) {
	every, offset := 20*s.unit, 10*s.unit // the server counts in seconds
	h := s.createSchedule(s.scheduleOptions(every, offset))
	first := s.action(h, 1)
	require.Equal(s, offset, time.Duration(first.ScheduleTime.UnixNano())%every)
	require.Equal(s, s.id("run-")+first.ScheduleTime.UTC().Format(time.RFC3339), first.StartWorkflowResult.WorkflowID)
	require.False(s, first.ActualTime.Before(first.ScheduleTime))
	s.until("a start is skipped", func() bool { return s.schedule(h).Info.NumActionsSkippedOverlap > 0 })

	require.NoError(s, h.Pause(s.ctx, client.SchedulePauseOptions{}))
	s.finish(s.action(h, 1), "end")
	time.Sleep(every + s.unit)
	require.Equal(s, 1, s.schedule(h).Info.NumActions, "while it is paused")
	require.NoError(s, h.Unpause(s.ctx, client.ScheduleUnpauseOptions{}))
	second := s.action(h, 2)
	require.NoError(s, h.Delete(s.ctx))
	require.Contains(s, s.finish(second, "outlived"), "outlived")
}

func scheduledRunsLearnOfTheLast(s *stage) {
	o := s.scheduleOptions(time.Hour, 0)
	o.Paused, o.TriggerImmediately = true, true
	h := s.createSchedule(o)
	for i, c := range []struct{ order, want string }{
		{"a", "a after (), failed: false"},
		{"fail", "Ordered"},
		{"b", "b after (a after (), failed: false), failed: true"},
		{"c", "c after (b after (a after (), failed: false), failed: true), failed: false"},
	} {
		if i > 0 {
			require.NoError(s, h.Trigger(s.ctx, client.ScheduleTriggerOptions{}))
		}
		require.Equal(s, c.want, s.finish(s.action(h, i+1), c.order))
	}
}

func schedulesAreChangedAndThenDeleted(s *stage) {
	o := s.scheduleOptions(time.Hour, 0)
	o.Paused = true
	h := s.createSchedule(o)
	_, err := s.ScheduleClient().Create(s.ctx, o)
	require.ErrorIs(s, err, sdk.ErrScheduleAlreadyRunning)
	before := s.schedule(h)
	require.Equal(s, "note", before.Schedule.State.Note)
	require.Equal(s, "scheduled", before.Schedule.Action.(*client.ScheduleWorkflowAction).Workflow)

	change := client.ScheduleUpdateOptions{DoUpdate: func(in client.ScheduleUpdateInput) (*client.ScheduleUpdate, error) {
		in.Description.Schedule.Spec.Intervals[0].Every = 2 * time.Hour
		return &client.ScheduleUpdate{Schedule: &in.Description.Schedule}, nil
	}}
	require.NoError(s, h.Pause(s.ctx, client.SchedulePauseOptions{Note: "why"}))
	require.NoError(s, h.Update(s.ctx, change))
	after := s.schedule(h)
	require.Equal(s, []any{2 * time.Hour, true, "why", before.Info.CreatedAt},
		[]any{after.Schedule.Spec.Intervals[0].Every, after.Schedule.State.Paused, after.Schedule.State.Note, after.Info.CreatedAt})

	require.NoError(s, h.Delete(s.ctx))
	_, err = h.Describe(s.ctx)
	for _, err := range []error{
		err, h.Delete(s.ctx), h.Update(s.ctx, change), h.Pause(s.ctx, client.SchedulePauseOptions{}), h.Trigger(s.ctx, client.ScheduleTriggerOptions{}),
	} {
		fails[*serviceerror.NotFound](s, err)
	}
	require.Equal(s, "note", s.schedule(s.createSchedule(o)).Schedule.State.Note)
}
