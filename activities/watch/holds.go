package watch

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// mostHolds limits the holds in the history and the status of a group.
const mostHolds = 20

// seeHolds returns the watched nodes that ended workflows have left held, or cordoned for a deletion. Without an answer of
// Temporal the known ones stay. It ends the holds for local volumes that are gone.
func (w *Watch) seeHolds(ctx context.Context, in WatchNodesInput, all []live.KubeNode) []live.LeftHold {
	var out []live.LeftHold
	var forVolumes []string
	defer func() { w.Kube.Data().ReleaseEmptied(ctx, in.Kube, in.Group, forVolumes) }()
	for _, n := range all {
		if n.Holder == "" && !n.Deleting || len(out) == mostHolds || !in.watches(n.Name) {
			continue
		}
		if n.Holder == cluster.VolumesHolder {
			forVolumes = append(forVolumes, n.Name)
		}
		if n.Deleting {
			out = append(out, live.LeftHold{Node: n.Name, Cordoned: true, Removal: n.Removal})
			continue
		}
		switch left, err := w.Kube.HoldIsLeft(ctx, n, all); {
		case err != nil:
			return in.Known.Holds
		case left:
			out = append(out, live.LeftHold{Node: n.Name, Holder: n.Holder, Cordoned: n.Cordoned && n.HolderCordoned})
		}
	}
	return out
}
