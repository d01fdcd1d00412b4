package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// HoldIsLeft reports whether the work for which a node is held has ended without releasing it: Temporal says that the holder does not
// run, or the node that it replaces is not being deleted. all are the nodes of the cluster. Errors: Unavailable.
func (k *KubeClients) HoldIsLeft(ctx context.Context, n live.KubeNode, all []live.KubeNode) (bool, error) {
	switch {
	case n.Holder == "" || n.Holder == cluster.VolumesHolder || k.Runs == nil:
		return false, nil
	case cluster.HolderYields(n.Holder):
		return !slices.ContainsFunc(all, func(old live.KubeNode) bool {
			return old.Deleting && cluster.ReplacementHolder(old.Name) == n.Holder
		}), nil
	}
	run, _, err := k.Runs.Holder(ctx, n.Holder)
	return err == nil && run == "", err
}

// ChangeHold holds or releases a node, if one is named, only against the autoscaler. A node that another workflow holds is protected
// already, and no state of a new node may keep the old one from being deleted.
func (k *KubeClients) ChangeHold(ctx context.Context, t wire.KubeTarget, name string, do func(context.Context, KubeAPI) error) error {
	if name == "" {
		return nil
	}
	if err := k.Node(ctx, t, do); !fault.Is(err, fault.Conflict, fault.Invalid) {
		return err
	}
	return nil
}

// NodeWorkInput names a node to work on.
type NodeWorkInput struct {
	Ref    cluster.Ref        `json:"ref"`
	Target wire.UpgradeTarget `json:"target"`
	// Holder is the id of the workflow that works on it.
	Holder string `json:"holder,omitempty"`
}
