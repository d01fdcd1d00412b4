package clusterview

import (
	"context"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// addRepairs adds to the notes of nodes that are not ready what happens to them. Without an answer they stay as they are:
// RepairNodes runs only while a node is not ready.
func (s *ClusterStatus) addRepairs(ctx context.Context, t client.Client) {
	if s.misplaced.Has(cluster.RepairID(s.Cluster.Name)) || !slices.ContainsFunc(s.Groups, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.NeedsRepair() })
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	r, err := t.QueryWorkflowWithOptions(ctx, &client.QueryWorkflowWithOptionsRequest{
		WorkflowID: cluster.RepairID(s.Cluster.Name), QueryType: api.QueryRepairs, QueryRejectCondition: enumspb.QUERY_REJECT_CONDITION_NOT_OPEN,
	})
	var status api.RepairStatus
	if err != nil || r.QueryRejected != nil || r.QueryResult.Get(&status) != nil || status.Cluster.UID != s.Cluster.UID {
		return
	}
	noteRepairs(s.Groups, status.Nodes)
}

// noteRepairs completes the notes of members.
func noteRepairs(groups []api.GroupStatus, notes []repairplan.RepairNote) {
	for _, g := range groups {
		for i := range g.Members {
			m := &g.Members[i]
			at := slices.IndexFunc(notes, func(n repairplan.RepairNote) bool { return n.Node == m.Name })
			if at >= 0 && m.NeedsRepair() {
				m.Note, m.Holds = m.Note+"; "+notes[at].Text, notes[at].Lose
			}
		}
	}
}
