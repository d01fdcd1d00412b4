package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// holdIsLeft reports whether the work for which a node is held has ended without releasing it: Temporal says that the holder does not
// run, or the node that it replaces is not being deleted. all are the nodes of the cluster. Errors: Unavailable.
func (k *KubeClients) holdIsLeft(ctx context.Context, n cluster.KubeNode, all []cluster.KubeNode) (bool, error) {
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

// mostHolds limits the holds in the history and the status of a group.
const mostHolds = 20

// seeHolds returns the watched nodes that ended workflows have left held, or cordoned for a deletion. Without an answer of
// Temporal the known ones stay. It ends the holds for local volumes that are gone.
func (w *Watch) seeHolds(ctx context.Context, in WatchNodesInput, all []cluster.KubeNode) []cluster.LeftHold {
	var out []cluster.LeftHold
	var forVolumes []string
	defer func() { w.Kube.releaseEmptied(ctx, in.Kube, forVolumes) }()
	for _, n := range all {
		if n.Holder == "" && !n.Deleting || len(out) == mostHolds ||
			!slices.ContainsFunc(in.Nodes, func(name string) bool { return in.Prefix+name == n.Name }) {
			continue
		}
		if n.Holder == cluster.VolumesHolder {
			forVolumes = append(forVolumes, n.Name)
		}
		if n.Deleting {
			out = append(out, cluster.LeftHold{Node: n.Name, Cordoned: true, Removal: n.Removal})
			continue
		}
		switch left, err := w.Kube.holdIsLeft(ctx, n, all); {
		case err != nil:
			return in.Known.Holds
		case left:
			out = append(out, cluster.LeftHold{Node: n.Name, Holder: n.Holder, Cordoned: n.Cordoned && n.HolderCordoned})
		}
	}
	return out
}
