package ops

import (
	"context"
	"errors"
	"strings"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	querypb "go.temporal.io/api/query/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// renewing rejects the first queries, like a run that has just ended.
type renewing struct {
	client.Client
	ends []enumspb.WorkflowExecutionStatus
}

func (r *renewing) QueryWorkflowWithOptions(context.Context, *client.QueryWorkflowWithOptionsRequest) (*client.QueryWorkflowWithOptionsResponse, error) {
	if len(r.ends) == 0 {
		return nil, serviceerror.NewUnavailable("the next run was asked")
	}
	end := r.ends[0]
	r.ends = r.ends[1:]
	return &client.QueryWorkflowWithOptionsResponse{QueryRejected: &querypb.QueryRejected{Status: end}}, nil
}

func TestRunsThatEndWhileAsked(t *testing.T) {
	again := enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW
	var next *serviceerror.Unavailable
	if _, err := runs.GroupOf(t.Context(), &renewing{ends: []enumspb.WorkflowExecutionStatus{again, again}}, "x"); !errors.As(err, &next) {
		t.Errorf("after continue-as-new the next run is to be asked: %v", err)
	}
	if _, err := runs.GroupOf(t.Context(), &renewing{ends: []enumspb.WorkflowExecutionStatus{enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED}},
		"x"); !runs.Ended(err) {
		t.Errorf("a group that has ended is absent: %v", err)
	}
}

// betweenRuns has indexed the ends of two runs of a group, and not yet the start of the third.
type betweenRuns struct{ client.Client }

func (betweenRuns) ListWorkflow(_ context.Context, r *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	var out workflowservice.ListWorkflowExecutionsResponse
	if strings.Contains(r.GetQuery(), "OR ExecutionStatus = 'ContinuedAsNew'") {
		run := &workflowpb.WorkflowExecutionInfo{Execution: &commonpb.WorkflowExecution{WorkflowId: "cluster/demo/group/worker"}}
		out.Executions = append(out.Executions, run, run)
	}
	return &out, nil
}

func (betweenRuns) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	return &workflowservice.DescribeTaskQueueResponse{}, nil
}

func TestAGroupBetweenRunsIsListedOnce(t *testing.T) {
	names, err := runningGroups(t.Context(), betweenRuns{}, "demo")
	if err != nil || len(names) != 1 || names[0].String() != "demo/worker" {
		t.Errorf("groups %v, error %v", names, err)
	}
}
