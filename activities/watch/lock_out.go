package watch

import (
	"context"

	"github.com/ichor-project/ichor/activities/reach"
)

// seeLockOut reports for control planes whether the nodes seem to refuse this worker. It keeps what is known while the store or the
// cloud cannot be read.
func (w *Watch) seeLockOut(ctx context.Context, in WatchNodesInput, apiSilent bool) bool {
	if !in.Etcd || !apiSilent && !in.Known.LockedOut && !in.isEtcdsTurn(ctx) {
		return in.Known.LockedOut
	}
	lockedOut, err := reach.PollLockOut(ctx, w.Kube.Store, w.Kube.Machines, w.Clouds, in.Cluster)
	if err != nil {
		return in.Known.LockedOut
	}
	return lockedOut
}
