package ops

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// flakyUpgrade answers updates with each of the errors, then with success.
type flakyUpgrade struct {
	client.Client
	errs []error
	sent []string
	// run and status are those of the run with the lock.
	run    string
	status enumspb.WorkflowExecutionStatus
}

type upgradeHandle struct{ client.WorkflowUpdateHandle }

func (upgradeHandle) Get(_ context.Context, v any) error {
	*v.(*api.UpgradeAnswer) = api.UpgradeAnswer{Message: "done"}
	return nil
}

func (f *flakyUpgrade) UpdateWorkflow(_ context.Context, o client.UpdateWorkflowOptions) (client.WorkflowUpdateHandle, error) {
	f.sent = append(f.sent, strings.TrimSpace(o.UpdateName+" "+o.UpdateID+" "+o.WorkflowID+" "+o.RunID))
	if len(f.errs) == 0 {
		return upgradeHandle{}, nil
	}
	err := f.errs[0]
	f.errs = f.errs[1:]
	return nil, err
}

func (f *flakyUpgrade) DescribeWorkflowExecution(_ context.Context, id, _ string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return &workflowservice.DescribeWorkflowExecutionResponse{WorkflowExecutionInfo: &workflowpb.WorkflowExecutionInfo{
		Execution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: f.run}, Status: f.status, StartTime: timestamppb.Now(),
		Type: &commonpb.WorkflowType{Name: api.TypeRollingUpgrade}, TaskQueue: api.TaskQueue,
	}}, nil
}

func (*flakyUpgrade) GetWorkflowHistory(context.Context, string, string, bool, enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	return noEvents{}
}

func TestRequestsToUpgradesAreRepeatedUntilAnswered(t *testing.T) {
	gone := serviceerror.NewNotFound("workflow execution already completed")
	running, completed := enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	once := "pause r1 cluster/demo/lifecycle"
	for _, tc := range []struct {
		name   string
		errs   []error
		op     string
		run    string
		status enumspb.WorkflowExecutionStatus
		want   []string
		code   int
		says   string
	}{
		{
			"lost on the way",
			[]error{serviceerror.NewUnavailable("refused"), serviceerror.NewWorkflowNotReady("busy")},
			api.SignalPause, "", running,
			[]string{once, once, once},
			report.ExitOK, "",
		},
		{"between two runs", []error{gone}, api.SignalPause, "", running, []string{once, once}, report.ExitOK, ""},
		{
			"ended by a new run after it was accepted",
			[]error{temporal.NewApplicationError("closed", updateRunClosed)},
			api.SignalPause, "", running,
			[]string{once, once},
			report.ExitOK, "",
		},
		{"over", []error{gone}, api.SignalPause, "", completed, []string{once}, report.ExitNotFound, "the upgrade has ended"},
		{
			"an approval is for what was asked",
			[]error{gone},
			api.SignalApprove, "earlier", running,
			[]string{"approve r1 cluster/demo/lifecycle earlier"},
			report.ExitConflict, "continued in a new run",
		},
		{
			"refused",
			[]error{temporal.NewApplicationError("nothing waits", string(fault.Conflict))},
			api.SignalPause, "", running,
			[]string{once},
			report.ExitConflict,
			"demo: pause: nothing waits (Conflict)",
		},
		{"not allowed", []error{serviceerror.NewPermissionDenied("no", "")}, api.SignalPause, "", running, []string{once}, report.ExitUnavailable, "no"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := &flakyUpgrade{errs: tc.errs, run: "now", status: tc.status}
			res, err := requestUpgrade(t.Context(), quietRequester(), f, "demo", tc.run, tc.op, api.UpgradeRequest{RequestID: "r1"}, time.Minute)
			if report.ExitCode(err) != tc.code {
				t.Fatalf("exit code %d, want %d (%v)", report.ExitCode(err), tc.code, err)
			}
			if err == nil && res.Message != "done" {
				t.Errorf("answer %+v", res)
			}
			if err != nil {
				opstest.WantText(t, err.Error(), tc.says)
			}
			if diff := cmp.Diff(tc.want, f.sent); diff != "" {
				t.Errorf("sent (-want +got):\n%s", diff)
			}
		})
	}
}

func TestNoAnswerFromAnUpgrade(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := requestUpgrade(ctx, quietRequester(), mute{interrupt: interrupt}, "demo", "", api.SignalPause, api.UpgradeRequest{RequestID: "r1"}, time.Minute)
	if report.ExitCode(err) != report.ExitInterrupted {
		t.Errorf("exit code %d (%v)", report.ExitCode(err), err)
	}
	stop, _ := errors.AsType[report.InterruptedError](err)
	opstest.WantText(t, stop.Note, "Request r1 may still be applied", "ichor status demo")

	_, err = requestUpgrade(t.Context(), quietRequester(), mute{interrupt: func() {}}, "demo", "", api.SignalPause, api.UpgradeRequest{RequestID: "r1"},
		time.Millisecond)
	if report.ExitCode(err) != report.ExitUnanswered {
		t.Errorf("exit code %d (%v)", report.ExitCode(err), err)
	}
	opstest.WantText(t, err.Error(), "cluster demo: no answer within 1ms", "Temporal does not answer (gone)", "--request-id r1")
}
