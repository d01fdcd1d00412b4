package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/secrets"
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
		out.NotServing, out.Behind = w.notServing(ctx, in, rec, bundle, silent)
	}
	return out
}

// notServing returns the watched control planes whose API server commits no write that its watches see, although their etcd works. Without
// that Talos runs none. behind are those of them that commit it. A write that is refused, as by a policy, says nothing.
func (w *Watch) notServing(ctx context.Context, in WatchNodesInput, rec cluster.Record, bundle secrets.Value, silent bool) (out, behind []string) {
	planes := rec.ControlPlanes
	runs, answers, written := make([]bool, len(planes)), make([]bool, len(planes)), make([]error, len(planes))
	_ = attempt.Each(planes, func(i int, n cluster.NodeAddress) error {
		runs[i] = in.watches(n.Name) && hasQuorum(ctx, w, bundle, n.Address)
		if answers[i] = runs[i] && w.Kube.Serves(ctx, rec, bundle, n.Address); answers[i] {
			written[i] = w.Kube.WatchWrite(ctx, rec, bundle, n)
		}
		return nil // no answer is a result
	})
	if !silent && !slices.Contains(answers, true) {
		return nil, nil // the worker may reach the endpoint only
	}
	for i, n := range planes {
		fails := runs[i] && !answers[i] || fault.Is(written[i], fault.NotYet, fault.Unavailable, fault.Ambiguous)
		if !fails || !silent && !slices.Contains(in.Known.Database.NotServing, n.Name) && w.isChanged(ctx, rec.Ref.Name) {
			continue // an operation restarts API servers
		}
		if out = append(out, n.Name); fault.Is(written[i], fault.NotYet) {
			behind = append(behind, n.Name)
		}
	}
	slices.Sort(out)
	slices.Sort(behind)
	return out, behind
}

func hasQuorum(ctx context.Context, w *Watch, bundle secrets.Value, address string) bool {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	h, err := w.Kube.Machines.EtcdHealth(ctx, bundle, address)
	return err == nil && h.Running && h.Leader != 0 && !h.Learner
}

// isChanged reports whether an operation is known to work on a cluster, and does not only wait.
func (w *Watch) isChanged(ctx context.Context, name string) bool {
	v := repairplan.RepairView{Cluster: name}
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
