package clusterview

import (
	"context"
	"errors"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// correctingApply is a run of ApplyCluster that compares the cloud, and so has only the query for its progress.
type correctingApply struct{ client.Client }

func (correctingApply) QueryWorkflow(_ context.Context, _, _, query string, _ ...any) (converter.EncodedValue, error) {
	if query != api.QueryProgress {
		return nil, errors.New("unknown queryType " + query)
	}
	answer, err := converter.GetDefaultDataConverter().ToPayloads(api.Progress{Kind: api.TypeApplyCluster})
	return client.NewValue(answer), err
}

func TestAnApplyIsNotAskedForAnUpgradeThatHasNotBegun(t *testing.T) {
	ready, err := converter.GetDefaultDataConverter().ToPayload(string(cluster.PhaseReady))
	if err != nil {
		t.Fatal(err)
	}
	var s ClusterStatus
	s.queryRun(t.Context(), correctingApply{}, runs.LifecycleOf(&workflowpb.WorkflowExecutionInfo{
		Type: &commonpb.WorkflowType{Name: api.TypeApplyCluster}, Status: enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING,
		SearchAttributes: &commonpb.SearchAttributes{IndexedFields: map[string]*commonpb.Payload{api.AttrPhase.GetName(): ready}},
	}))
	if s.Progress == nil || len(s.Unknown) > 0 {
		t.Errorf("progress %v, unknown %q", s.Progress, s.Unknown)
	}
}
