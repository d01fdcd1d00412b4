package watch

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// seeDatabase returns the state of the database of a cluster with kine, and of the API servers that use it. It returns the known one
// while the store cannot be read. silent says that the Kubernetes API does not answer.
func (w *Watch) seeDatabase(ctx context.Context, in WatchNodesInput, silent bool) cluster.DatabaseHealth {
	known := in.Known.Database
	if !in.Etcd || w.Databases == nil {
		return known
	}
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil || !rec.Spec.UsesKine() {
		return known
	}
	k, err := w.Databases.Recorded(ctx, rec)
	if err != nil {
		return known
	}
	out := w.askDatabase(ctx, k.Database, rec.Ref)
	if err := w.protectWorkers(ctx, rec, out.WentBack); err != nil {
		activity.GetLogger(ctx).Warn("the database has gone back, and the worker nodes are not protected yet", "cluster", rec.Ref.Name, "error", err)
	}
	if out.WentBack = cmp.Or(out.WentBack, known.WentBack); time.Since(out.WentBack) > cluster.WentBackShown {
		out.WentBack = time.Time{}
	}
	if !out.Outage(silent) {
		out.NotServing = w.notServing(ctx, in, rec, bundle, silent)
	}
	return out
}

// askDatabase waits as long as for the Kubernetes API, since an attempt asks both twice.
func (w *Watch) askDatabase(ctx context.Context, db secrets.Database, ref cluster.Ref) cluster.DatabaseHealth {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	out := cluster.DatabaseHealth{Address: db.Address()}
	has, err := w.Databases.Inspect(ctx, db)
	foreign := err == nil && (has.Owner.UID != ref.UID || !has.Objects || has.Emptied)
	if err == nil {
		err = plan.RefuseDatabase(has, ref, plan.HoldsCluster)
	}
	if !foreign {
		out.WentBack = has.WentBack
	}
	switch {
	case err == nil:
		return out
	case foreign:
		out.Fault = cluster.DatabaseUnusable
	case fault.Is(err, fault.Invalid):
		out.Fault = cluster.DatabaseRefuses
	default:
		out.Fault = cluster.DatabaseUnreachable
	}
	out.Error = strings.TrimPrefix(fault.MessageOf(err), cluster.KineURLField+": ")
	return out
}

// notServing returns the watched control planes whose API server does not work, although their etcd does. Without that Talos runs none.
func (w *Watch) notServing(ctx context.Context, in WatchNodesInput, rec cluster.Record, bundle secrets.Value, silent bool) (out []string) {
	runs, serves := make([]bool, len(rec.ControlPlanes)), make([]bool, len(rec.ControlPlanes))
	_ = attempt.Each(rec.ControlPlanes, func(i int, n cluster.NodeAddress) error {
		if in.watches(n.Name) {
			runs[i] = w.hasQuorum(ctx, bundle, n.Address)
			serves[i] = runs[i] && w.Kube.Serves(ctx, rec, bundle, n.Address)
		}
		return nil // no answer is a result
	})
	if !silent && !slices.Contains(serves, true) {
		return nil // the worker may reach the endpoint only
	}
	for i, n := range rec.ControlPlanes {
		if runs[i] && !serves[i] {
			out = append(out, n.Name)
		}
	}
	if len(out) > 0 && !silent && w.isChanged(ctx, rec.Ref.Name) { // an operation restarts API servers
		out = slices.DeleteFunc(out, func(name string) bool { return !slices.Contains(in.Known.Database.NotServing, name) })
	}
	slices.Sort(out)
	return out
}

func (w *Watch) hasQuorum(ctx context.Context, bundle secrets.Value, address string) bool {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	h, err := w.Kube.Machines.EtcdHealth(ctx, bundle, address)
	return err == nil && h.Running && h.Leader != 0 && !h.Learner
}

// isChanged reports whether an operation is known to work on a cluster, and does not only wait.
func (w *Watch) isChanged(ctx context.Context, name string) bool {
	v := plan.RepairView{Cluster: name}
	_, v.Busy, _ = w.Runs.Holder(ctx, cluster.LifecycleID(name))
	w.askHolder(ctx, &v)
	return v.Busy != ""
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
	machines, err := p.ListMachines(cloud.ForComparison(ctx), cloud.Owner{Cluster: rec.Ref})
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
