package clusterview

import (
	"context"
	"slices"
	"sync"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Refusals are the signals that a workflow has refused.
type Refusals struct {
	Workflow string              `json:"workflow"`
	Signals  []api.RefusedSignal `json:"signals"`
}

// addRefused adds the refusals of the running workflows that the status does not show otherwise. Most of them do not run,
// so errors are left out.
func (s *ClusterStatus) addRefused(ctx context.Context, t client.Client) {
	all := []Refusals{{Workflow: cluster.RepairID(s.Cluster.Name)}, {Workflow: cluster.NoticesID(s.Cluster.Name)}}
	if l := s.Lifecycle; l != nil && l.Running {
		for _, child := range l.Children {
			if child.GetWorkflowTypeName() != api.TypeScaleNodeGroup {
				all = append(all, Refusals{Workflow: child.GetWorkflowId()})
			}
		}
	}
	all = slices.DeleteFunc(all, func(r Refusals) bool { return s.misplaced.Has(r.Workflow) })
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() {
			r, err := t.QueryWorkflowWithOptions(ctx, &client.QueryWorkflowWithOptionsRequest{
				WorkflowID: all[i].Workflow, QueryType: api.QueryRefused, QueryRejectCondition: enumspb.QUERY_REJECT_CONDITION_NOT_OPEN,
			})
			if err == nil && r.QueryRejected == nil {
				_ = r.QueryResult.Get(&all[i].Signals)
			}
		})
	}
	wg.Wait()
	for _, r := range all {
		if len(r.Signals) > 0 {
			s.Refused = append(s.Refused, r)
		}
	}
}
