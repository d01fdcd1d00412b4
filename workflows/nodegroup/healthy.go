package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// healthyStatus returns api.HealthyGroup.Status, and whether the group is healthy. That is so if its status has nothing but fields which
// are known to be harmless, so a new field ends it.
func healthyStatus(s api.GroupStatus) (api.GroupStatus, bool) {
	out := api.GroupStatus{
		GroupFacts: api.GroupFacts{Cluster: s.Cluster, Group: s.Group, Role: s.Role, Standalone: s.Standalone}, ReadLife: cmp.Or(s.MonitorLife, s.ReadLife),
	}
	if len(s.Members) != s.Target || slices.ContainsFunc(s.Members, func(m api.GroupMember) bool {
		return m.Phase != api.MemberReady || m.Degraded() || m.Surge || m.Kept || m.Lease != nil || m.Failure != nil || m.CloudNote != ""
	}) {
		return out, false
	}
	if s.Role == cluster.RoleControlPlane {
		for _, m := range s.Members {
			out.Members = append(out.Members, api.GroupMember{MemberStatus: api.MemberStatus{ID: m.ID, Name: m.Name, Phase: m.Phase}})
		}
	}
	harmless := api.GroupStatus{
		GroupFacts: s.GroupFacts, Target: s.Target, Generation: s.Generation, Members: s.Members, Gone: s.Gone, Requests: s.Requests, Refused: s.Refused,
		Unknown: s.Unknown, Read: s.Read, ReadLife: s.ReadLife, MonitorLife: s.MonitorLife, Watched: s.Watched,
		Waits: ifEmpty(s.Waits), Inbox: ifEmpty(s.Inbox), Holds: ifEmpty(s.Holds), Conditions: s.Conditions,
		Observations: health.Observations{
			Database: live.DatabaseHealth{Address: s.Database.Address, Replica: cluster.ReplicaHealth{Generation: s.Database.Replica.Generation}},
			Etcd:     ifEmpty(s.Etcd),
		},
	}
	return out, api.Equal(s, harmless)
}

// healthyNow is healthyStatus for a group all of whose conditions are True. Readers of the memo would miss any other.
func healthyNow(ctx workflow.Context, g *group) (api.GroupStatus, bool) {
	s := g.status()
	out, ok := healthyStatus(s)
	return out, ok && (!runbook.Since(ctx, runbook.Release3) || health.OfGroup(s.Observed(nil, time.Time{})).AllTrue())
}

// ifEmpty returns a list that equals this one only if this one is empty.
func ifEmpty[T any](list []T) []T { return list[:0] }

// publishHealthy writes api.MemoHealthy before a rest, if the group is healthy.
func publishHealthy(ctx workflow.Context, g *group) {
	if s, ok := healthyNow(ctx, g); ok && !api.Equal(g.healthy, &s) {
		g.healthy = &s
		_ = workflow.UpsertMemo(ctx, map[string]any{api.MemoHealthy: api.HealthyGroup{RunID: workflow.GetInfo(ctx).WorkflowExecution.RunID, Status: s}})
	}
	withdrawHealthy(ctx, g)
}

// withdrawHealthy clears api.MemoHealthy as soon as it is not true.
func withdrawHealthy(ctx workflow.Context, g *group) {
	if g.healthy == nil {
		return
	}
	if s, ok := healthyNow(ctx, g); !ok || !api.Equal(*g.healthy, s) {
		g.healthy = nil
		_ = workflow.UpsertMemo(ctx, map[string]any{api.MemoHealthy: nil})
	}
}
