package devserver

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
)

const program = "../../bin/tools/temporal"

func TestSchedulesAnswerAfterTheStart(t *testing.T) {
	t.Parallel()
	schedule, err := Test(t, program).Client.ScheduleClient().Create(t.Context(), client.ScheduleOptions{
		ID: "first", Paused: true, Action: &client.ScheduleWorkflowAction{Workflow: "Nothing", TaskQueue: "none"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if d, err := schedule.Describe(t.Context()); err != nil || !d.Schedule.State.Paused {
		t.Errorf("the schedule is %+v, %v", d, err)
	}
}

func TestAServerWithoutItsOwnWorkerIsNotReady(t *testing.T) {
	t.Parallel()
	o := testOptions(t, program, "--dynamic-config-value", "worker.perNamespaceWorkerCount=0")
	p, err := launch(o)
	if err != nil {
		t.Fatal(err)
	}
	killAtEnd(t, p)
	ctx, cancel := context.WithTimeout(t.Context(), startLimit)
	defer cancel()
	err = p.WaitReady(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		err := o.ready(ctx)
		if err == nil {
			t.Fatal("the server counts as ready")
		}
		if errors.Is(err, errNoScheduler) {
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
