package starter

import (
	"context"
	"strings"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/workflows/api"
)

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

func TestAGroupBetweenRunsShowsAnInstallation(t *testing.T) {
	found, err := installation.Find(t.Context(), betweenRuns{}, installation.Query{Groups: api.ListedGroups})
	if err != nil || found.Group != "cluster/demo/group/worker" {
		t.Errorf("found %+v, error %v", found, err)
	}
}
