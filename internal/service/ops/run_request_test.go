package ops

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// flaky answers updates with each of the errors, then with success.
type flaky struct {
	client.Client
	errs []error
	ids  []string
}

type answeredHandle struct{ client.WorkflowUpdateHandle }

func (answeredHandle) Get(_ context.Context, v any) error {
	*v.(*api.ScaleResult) = api.ScaleResult{Accepted: true, Target: 7}
	return nil
}

func (f *flaky) UpdateWorkflow(_ context.Context, o client.UpdateWorkflowOptions) (client.WorkflowUpdateHandle, error) {
	f.ids = append(f.ids, o.UpdateID+" "+o.UpdateName+" "+o.WorkflowID)
	if len(f.errs) == 0 {
		return answeredHandle{}, nil
	}
	err := f.errs[0]
	f.errs = f.errs[1:]
	return nil, err
}

func (f *flaky) DescribeWorkflow(context.Context, string, string) (*client.WorkflowExecutionDescription, error) {
	d := &client.WorkflowExecutionDescription{}
	d.Status = enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING
	return d, nil
}

func (*flaky) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, serviceerror.NewUnavailable("gone")
}

func TestEveryAttemptHasTheSameID(t *testing.T) {
	for _, err := range []error{
		serviceerror.NewWorkflowNotReady("Unable to perform workflow execution update due to unexpected workflow task failure."),
		serviceerror.NewUnavailable("connection refused"),
		serviceerror.NewDeadlineExceeded("too late"),
		serviceerror.NewResourceExhausted(enumspb.RESOURCE_EXHAUSTED_CAUSE_CONCURRENT_LIMIT, "too many updates"),
		serviceerror.NewNotFound("workflow execution already completed"),
		client.NewWorkflowUpdateServiceTimeoutOrCanceledError(context.DeadlineExceeded),
		temporal.NewApplicationError("Workflow Update failed because the Workflow completed before the Update completed.", updateRunClosed),
		temporal.NewApplicationError("unknown update set-target. KnownUpdates=[]", ""),
	} {
		f := &flaky{errs: []error{err}}
		res, got := quietRequester().request(t.Context(), f, demoWorker, api.SignalSetTarget, api.ScaleRequest{RequestID: "r1"}, time.Minute)
		if got != nil || res.Target != 7 {
			t.Errorf("after %v: %+v, %v", err, res, got)
		}
		once := "r1 set-target cluster/demo/group/worker"
		if diff := cmp.Diff([]string{once, once}, f.ids); diff != "" {
			t.Errorf("after %v (-want +got):\n%s", err, diff)
		}
	}
	f := &flaky{errs: []error{serviceerror.NewPermissionDenied("no", "")}}
	if _, err := quietRequester().request(t.Context(), f, demoWorker, api.SignalSetTarget, api.ScaleRequest{RequestID: "r1"},
		time.Minute); report.ExitCode(err) != report.ExitUnavailable || len(f.ids) != 1 {
		t.Errorf("not allowed: %v after %d attempts", err, len(f.ids))
	}
}

// mute never answers, and interrupts the command.
type mute struct {
	client.Client
	interrupt func()
}

func (m mute) UpdateWorkflow(ctx context.Context, _ client.UpdateWorkflowOptions) (client.WorkflowUpdateHandle, error) {
	m.interrupt()
	<-ctx.Done()
	return nil, client.NewWorkflowUpdateServiceTimeoutOrCanceledError(ctx.Err())
}

func (mute) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	return nil, serviceerror.NewUnavailable("gone")
}

func (mute) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, serviceerror.NewUnavailable("gone")
}

func TestInterruptedWhileAsking(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := quietRequester().request(ctx, mute{interrupt: interrupt}, demoWorker, api.SignalPause, api.ScaleRequest{RequestID: "r1"},
		time.Minute)
	if report.ExitCode(err) != report.ExitInterrupted {
		t.Errorf("exit code %d (%v)", report.ExitCode(err), err)
	}
	stop, _ := errors.AsType[report.InterruptedError](err)
	opstest.WantText(t, stop.Note, "Request r1 may still be applied", "--request-id r1")

	_, err = quietRequester().request(t.Context(), mute{interrupt: func() {}}, demoWorker, api.SignalPause, api.ScaleRequest{RequestID: "r1"},
		time.Millisecond)
	if report.ExitCode(err) != report.ExitUnanswered {
		t.Errorf("exit code %d (%v)", report.ExitCode(err), err)
	}
	opstest.WantText(t, err.Error(), "Temporal does not answer (gone)", "request r1 may still be applied")
}

func quietRequester() requester { return requester{New(runs.Opened{}).TaskQueue(), &report.Warned{}} }

var demoWorker = runs.GroupName{Cluster: "demo", Group: "worker"}
