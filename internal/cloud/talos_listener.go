package cloud

import "context"

// TalosPort is the port of the machine API, on nodes and on the listener of a TalosForwarder.
const TalosPort = 50000

// TalosForwarder is implemented by clouds whose load balancer can forward the machine API for a while. It connects from the cluster's
// network, which nodes always admit, so a worker gets in whose address has changed. The deletion of the cluster's resources takes the
// listener along.
type TalosForwarder interface {
	// EnsureTalosListener makes what is missing of a listener and its members. Errors: NotYet, Conflict and Ambiguous are settled by
	// another call; Internal without a load balancer.
	EnsureTalosListener(ctx context.Context, req TalosListenerRequest) error
	// RemoveTalosListener requests the deletion of all that EnsureTalosListener has made. It is called until it returns true, which it
	// does if there is nothing.
	RemoveTalosListener(ctx context.Context, owner Owner) (gone bool, err error)
}

// TalosListenerRequest has the control planes to which a listener forwards.
type TalosListenerRequest struct {
	SyncMembersRequest
	// Allowed are the only ranges that it admits, if the cloud can filter. There is at least one.
	Allowed []string
}
