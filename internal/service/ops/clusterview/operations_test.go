package clusterview

import (
	"context"
	"errors"
	"slices"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// pastUpgrades is a Temporal with completed runs. It notes whose results are read.
type pastUpgrades struct {
	client.Client
	runs, read []string
	unreadable string
}

func (p *pastUpgrades) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	out := new(workflowservice.ListWorkflowExecutionsResponse)
	for _, id := range p.runs {
		out.Executions = append(out.Executions, &workflowpb.WorkflowExecutionInfo{
			Execution: &commonpb.WorkflowExecution{RunId: id}, Type: &commonpb.WorkflowType{Name: api.TypeRollingUpgrade},
			Status: enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED,
		})
	}
	return out, nil
}

func (p *pastUpgrades) GetWorkflow(_ context.Context, _, runID string) client.WorkflowRun {
	p.read = append(p.read, runID)
	return pastUpgrade{id: runID, fails: runID == p.unreadable}
}

type pastUpgrade struct {
	client.WorkflowRun
	id    string
	fails bool
}

func (u pastUpgrade) Get(_ context.Context, into any) error {
	result, ok := into.(*api.ApplyResult)
	if !ok || u.fails {
		return errors.New("no answer")
	}
	result.To.Talos = u.id
	return nil
}

func TestResultsOfOperationsAreReadOnce(t *testing.T) {
	temporal := &pastUpgrades{runs: []string{"b", "a"}, unreadable: "b"}
	first, err := Operations(t.Context(), temporal, nil, cluster.Record{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	*temporal = pastUpgrades{runs: []string{"c", "b", "a"}}
	second, err := Operations(t.Context(), temporal, nil, cluster.Record{}, first)
	if err != nil || !slices.Equal(temporal.read, []string{"c", "b"}) {
		t.Errorf("the second list reads %q (%v), want the new run and the one that was not read", temporal.read, err)
	}
	if !slices.EqualFunc(second, temporal.runs, func(o Operation, id string) bool { return o.To.Talos == id }) {
		t.Errorf("it has %+v", second)
	}
}
