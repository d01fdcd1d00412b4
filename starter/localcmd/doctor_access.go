package localcmd

import (
	"context"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// lockOuts reports the clusters whose nodes refuse the worker, as their control planes' groups have seen it.
func (e *doctor) lockOuts(ctx context.Context, t client.Client, st *store.Store) {
	all, _ := records(ctx, st) // accounts reports what cannot be read
	for _, rec := range all {
		if planes, err := runs.GroupOf(ctx, t, cluster.GroupID(rec.Ref.Name, cluster.ControlPlaneGroup)); err == nil && planes.LockedOut {
			what, do := plan.LockOut(rec)
			e.problem("access to cluster "+rec.Ref.Name, what, do)
		}
	}
}
