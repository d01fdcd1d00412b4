package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// scriptedRun gives its answers one after the other.
type scriptedRun struct {
	client.WorkflowRun
	answers []error
}

func (*scriptedRun) GetID() string { return "cluster/demo/lifecycle" }

func (r *scriptedRun) Get(context.Context, any) error {
	err := r.answers[0]
	r.answers = r.answers[1:]
	return err
}

// absentTemporal answers nothing.
type absentTemporal struct{ client.Client }

func (absentTemporal) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, serviceerror.NewUnavailable("connection refused")
}

func (absentTemporal) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	return nil, serviceerror.NewUnavailable("connection refused")
}

func TestWatchingOutlastsTemporal(t *testing.T) {
	silence := []error{
		serviceerror.NewDeadlineExceeded("context deadline exceeded"), context.DeadlineExceeded, serviceerror.NewUnavailable("connection refused"),
		status.Error(codes.Unknown, "bad gateway"),
	}
	failure := temporal.NewApplicationError("it broke", "")
	w := ops.New(runs.Opened{}).TaskQueue().Watching(absentTemporal{}, "cluster/demo/lifecycle")
	for name, tc := range map[string]struct {
		answers []error
		code    int
	}{
		"it ends well":         {append(silence[:4:4], nil), report.ExitOK},
		"it fails":             {[]error{silence[0], failure}, report.ExitFailed},
		"the login has ended":  {[]error{status.Error(codes.Unauthenticated, "expired")}, report.ExitUnavailable},
		"Temporal has lost it": {[]error{serviceerror.NewNotFound("no such workflow")}, report.ExitUnavailable},
	} {
		run := &scriptedRun{answers: tc.answers}
		ask := func(context.Context) (api.Progress, error) { return api.Progress{}, errors.New("no answer") }
		if err := WatchRun(t.Context(), ask, run, nil, &QuietView{Out: io.Discard}, w); ExitCode(err) != tc.code || len(run.answers) > 0 {
			t.Errorf("%s: exit code %d (%v), want %d; %d answers are left", name, ExitCode(err), err, tc.code, len(run.answers))
		}
	}
	for _, err := range silence[:3] {
		if code := ExitCode(err); code != report.ExitUnavailable {
			t.Errorf("%v has the exit code %d", err, code)
		}
	}
	if text := w.Silence(t.Context(), silence[0]); !strings.HasPrefix(text, "Temporal does not answer") || strings.Contains(text, "worker") {
		t.Errorf("the notice is: %s", text)
	}
}
