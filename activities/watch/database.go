package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// seeDatabase returns the state of the database of a cluster with kine, and of the API servers that use it. It returns the known one
// while the store cannot be read. silent says that the Kubernetes API does not answer.
func (w *Watch) seeDatabase(ctx context.Context, in WatchNodesInput, silent bool) live.DatabaseHealth {
	known := in.Known.Database
	if !in.Etcd || w.Databases == nil {
		return known
	}
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil || !rec.Spec.HasDatabase() {
		return known
	}
	k, err := w.Databases.Recorded(ctx, rec)
	if err != nil {
		return known
	}
	out := databaseProbe{w.Databases}.ask(ctx, rec, k, known)
	if err := w.protectWorkers(ctx, rec, out.WentBack); err != nil {
		activity.GetLogger(ctx).Warn("the database has gone back, and the worker nodes are not protected yet", "cluster", rec.Ref.Name, "error", err)
	}
	if out.WentBack = cmp.Or(out.WentBack, known.WentBack); time.Since(out.WentBack) > live.WentBackShown {
		out.WentBack = time.Time{}
	}
	if !out.Outage(silent) {
		out.NotServing, out.Behind = faultReader{w}.notServing(ctx, in, rec, bundle, silent)
	}
	return out
}

// protectWorkers makes the worker nodes survivors, once for each time at which the database has gone back. As after a restore, their disks
// may have local volumes that Kubernetes no longer lists.
func (w *Watch) protectWorkers(ctx context.Context, rec cluster.Record, wentBack time.Time) error {
	if rec.Phase != cluster.PhaseReady || !rec.Survivors.Since.Before(wentBack) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, attempt.FactsTimeout)
	defer cancel()
	p, _, err := w.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return err
	}
	_, err = activities.SwapRecord(ctx, w.Kube.Store, time.Now, rec.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Phase != cluster.PhaseReady || !rec.Survivors.Since.Before(wentBack) {
			return false, nil
		}
		names := slices.Clone(rec.Survivors.Nodes)
		for _, m := range machines {
			if m.Role == cluster.RoleWorker && m.State != cloud.MachineDeleting {
				names = append(names, m.Name)
			}
		}
		slices.Sort(names)
		rec.Survivors = cluster.Survivors{Since: wentBack, Nodes: slices.Compact(names)}
		return true, nil
	})
	return err
}
