package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// HoldIsLeft reports whether the work for which a node is held has ended without releasing it: Temporal says that the holder does not
// run, or the node that it replaces is not being deleted. all are the nodes of the cluster. Errors: Unavailable.
func (k *KubeClients) HoldIsLeft(ctx context.Context, n cluster.KubeNode, all []cluster.KubeNode) (bool, error) {
	switch {
	case n.Holder == "" || n.Holder == cluster.VolumesHolder || k.Runs == nil:
		return false, nil
	case cluster.HolderYields(n.Holder):
		return !slices.ContainsFunc(all, func(old cluster.KubeNode) bool {
			return old.Deleting && cluster.ReplacementHolder(old.Name) == n.Holder
		}), nil
	}
	run, _, err := k.Runs.Holder(ctx, n.Holder)
	return err == nil && run == "", err
}
