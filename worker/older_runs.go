package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// firstWaking is the time from a worker's start to its first search for older runs. Most rolling updates have stopped the older workers by then.
const firstWaking = time.Minute

// sleepers are the workflows that never end and may sleep for hours, each with a signal that all releases take, and that changes nothing if it is empty.
var sleepers = []struct{ workflow, signal string }{
	{api.TypeScaleNodeGroup, api.SignalAsk},
	{api.TypeSendNotices, api.SignalNotices},
}

// wakeOlderRuns gives idle runs of the release before a workflow task, in which they continue as new; see runbook.NewRunDue. It repeats that
// until stop is called, since an older worker may get the task, and a list may lack a run. The pauses double, so that a run which cannot
// continue gets few signals.
func wakeOlderRuns(ctx context.Context, temporal client.Client, queue string, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for pause := firstWaking; ; pause *= 2 {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			for _, s := range sleepers {
				if err := signalOlderRuns(ctx, temporal, queue, s.workflow, s.signal); err != nil && ctx.Err() == nil {
					log.Warn("workflows of an older release cannot be woken", "type", s.workflow, "error", err, "retryIn", 2*pause)
				}
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// signalOlderRuns sends an empty signal to the runs of a workflow that follow an older release. One that fails does not stop the others.
func signalOlderRuns(ctx context.Context, temporal client.Client, queue, workflow, signal string) error {
	list := &workflowservice.ListWorkflowExecutionsRequest{Query: fmt.Sprintf("WorkflowType = '%s' AND ExecutionStatus = 'Running'", workflow)}
	var failed error
	for {
		page, err := temporal.ListWorkflow(ctx, list)
		if err != nil {
			return fmt.Errorf("list them: %w", err)
		}
		for _, info := range page.GetExecutions() {
			if info.GetTaskQueue() != queue || !runbook.FollowsOlderRelease(info.GetSearchAttributes()) {
				continue
			}
			run := info.GetExecution()
			err := temporal.SignalWorkflow(ctx, run.GetWorkflowId(), run.GetRunId(), signal, api.OwnMessage{Message: struct{}{}})
			if _, ended := errors.AsType[*serviceerror.NotFound](err); err != nil && !ended {
				failed = fmt.Errorf("signal %s: %w", run.GetWorkflowId(), err)
			}
		}
		if list.NextPageToken = page.GetNextPageToken(); len(list.NextPageToken) == 0 {
			return failed
		}
	}
}
