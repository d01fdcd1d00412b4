package cli

import (
	"context"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// TakeOver records that the installation of this command manages a cluster, with this store. Its workers then mark the cluster and start
// its workflows, and those of any other installation stop. Safe to repeat.
func TakeOver(ctx context.Context, a *App, t client.Client, st *store.Store, ref cluster.Ref) error {
	own, err := a.Queue.NamespaceID(ctx, t)
	if err == nil {
		err = a.Queue.RequireUpdatedWorkers(ctx, t)
	}
	if err != nil {
		return err
	}
	return a.Store.Trail.Do(ctx, audit.Entry{Action: ActionTakeOver, Cluster: ref.Name, Detail: "namespace " + a.Temporal.Namespace}, func() error {
		rec, _, err := st.ChangeRecord(ctx, ref, func(rec *cluster.Record) {
			if rec.Phase.Managed() {
				rec.MoveTo(own, time.Now())
				rec.Temporal.Restart = true
			}
		})
		if err != nil {
			return err
		}
		return runs.RefuseReleased(rec)
	})
}
