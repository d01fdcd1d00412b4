package watch

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
)

// seeLockOut reports for control planes whether the nodes seem to refuse this worker. It asks the cloud only if the first of them is silent,
// and keeps what is known while the store or the cloud cannot be read.
func (w *Watch) seeLockOut(ctx context.Context, in WatchNodesInput, apiSilent bool) bool {
	if !in.Etcd || !apiSilent && !in.Known.LockedOut && !in.isEtcdsTurn(ctx) {
		return in.Known.LockedOut
	}
	api := w.Kube.Machines
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil || len(rec.ControlPlanes) == 0 {
		return in.Known.LockedOut
	}
	first := rec.ControlPlanes[0].Address
	if !rec.Spec.Network.Refuses(api.CallsFrom(first)) {
		return false
	}
	if _, silent := activities.SplitSilent(ctx, api, bundle, []cloud.Machine{{Public: first}}); len(silent) == 0 {
		return false
	}
	p, _, err := w.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return in.Known.LockedOut
	}
	running, err := activities.RunningMachines(ctx, p, rec.Ref)
	if err != nil {
		return in.Known.LockedOut
	}
	return activities.IsLockedOut(ctx, api, rec, bundle, running)
}
