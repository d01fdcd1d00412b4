package watch

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// seeLeaders returns the components of Kubernetes that have no leader. No Node shows that: without a controller manager, even a dead one
// stays Ready. seen is the rest of the read. While the datastore rejects writes, that is the problem, and no Lease is judged.
func (w *Watch) seeLeaders(ctx context.Context, in WatchNodesInput, api activities.KubeAPI, seen NodesSeen) []string {
	known := in.Known.Leaderless
	if !in.Etcd || len(known) == 0 && !in.isEtcdsTurn(ctx) || hasAlarm(seen.Etcd) || seen.Database.Fault != "" {
		return known
	}
	elections, ok := w.elections(ctx, in.Cluster)
	if !ok {
		return known
	}
	return activities.LostLeaders(ctx, api, elections, known)
}

// elections returns those of the first control plane that answers, and whether one does.
func (w *Watch) elections(ctx context.Context, ref cluster.Ref) (map[string]live.Election, bool) {
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, ref)
	if err != nil {
		return nil, false
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	boots, answered := make([]live.NodeBoot, len(rec.ControlPlanes)), make([]bool, len(rec.ControlPlanes))
	_ = attempt.Each(rec.ControlPlanes, func(i int, n cluster.NodeAddress) (err error) {
		boots[i], err = w.Kube.Machines.Boot(ctx, bundle, n.Address)
		if answered[i] = err == nil; answered[i] {
			cancel()
		}
		return err
	})
	if i := slices.Index(answered, true); i >= 0 {
		return boots[i].Elections, true
	}
	return nil, false
}
