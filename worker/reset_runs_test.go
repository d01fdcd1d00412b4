package worker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The workflow of this test does not end at a reset, so it stands for an activity that Temporal schedules again before that.
func TestActivityOfAResetOrOlderRunIsRefused(t *testing.T) {
	c := devserver.Test(t, "../bin/tools/temporal").Client
	var calls atomic.Int32
	start := func(queue, identity string) worker.Worker {
		w := worker.New(c, queue, worker.Options{
			Identity: identity, DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}, newResetRuns(c)},
		})
		w.RegisterActivityWithOptions(func(context.Context) error { calls.Add(1); return nil }, activity.RegisterOptions{Name: "Wipe"})
		w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
			return workflow.ExecuteActivity(workflow.WithStartToCloseTimeout(ctx, time.Hour), "Wipe").Get(ctx, nil)
		}, workflow.RegisterOptions{Name: "Wiping"})
		if err := w.Start(); err != nil {
			t.Fatal(err)
		}
		return w
	}
	defer start("reset", "").Stop()
	run, err := c.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: "wiping", TaskQueue: "reset"}, "Wiping")
	if err == nil {
		err = run.Get(t.Context(), nil)
	}
	if err != nil || calls.Load() != 1 {
		t.Fatalf("%v after %d calls", err, calls.Load())
	}
	const task = 4 // the end of the first workflow task
	again, err := c.ResetWorkflowExecution(t.Context(), &workflowservice.ResetWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: "wiping", RunId: run.GetRunID()},
		WorkflowTaskFinishEventId: task, RequestId: "once", Reason: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.GetWorkflow(t.Context(), "wiping", again.GetRunId()).Get(t.Context(), nil); runbook.KindOf(err) != fault.Unsafe || calls.Load() != 1 {
		t.Errorf("%v after %d calls", err, calls.Load())
	}

	// A run without the marker of a release is an older one if a worker of Ichor has begun it.
	defer start("older", "ichor-worker@host/1").Stop()
	if run, err = c.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: "older", TaskQueue: "older"}, "Wiping"); err != nil {
		t.Fatal(err)
	}
	if err := run.Get(t.Context(), nil); runbook.KindOf(err) != fault.Unsafe || calls.Load() != 1 {
		t.Errorf("an older run: %v after %d calls", err, calls.Load())
	}
}
