package activities

import (
	"cmp"
	"context"
	"maps"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// volumesListTimeout limits the list of all PersistentVolumes, which has several pages in a large cluster.
const volumesListTimeout = 20 * time.Second

// LocalVolumes returns for each of some nodes the claims whose data may be only on its disk. A node that has survived a restore has
// repairplan.SurvivorClaims first. The kubeconfig of a stand-alone group need not have the permission for the list: without it no volume is found.
func (k *KubeClients) LocalVolumes(ctx context.Context, t wire.KubeTarget, nodes []string) (map[string][]string, error) {
	if len(nodes) == 0 || t.None {
		return nil, nil
	}
	api, rec, err := k.OpenWithRecord(ctx, t)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, volumesListTimeout)
	defer cancel()
	claims, err := api.PinnedVolumes(ctx, nodes)
	if t.Kubeconfig != "" && fault.Is(err, fault.Unauthorized) {
		activity.GetLogger(ctx).Warn("local volumes cannot be checked", "error", err)
		return nil, nil
	}
	k.Dropped(t, err)
	if err != nil {
		return nil, err
	}
	out := map[string][]string{}
	maps.Copy(out, claims)
	for _, node := range nodes {
		if rec.Survivors.Has(node) {
			out[node] = append([]string{repairplan.SurvivorClaims(rec.Ref.Name, node)}, out[node]...)
		}
	}
	return out, nil
}

// ReleaseEmptied lets the Cluster Autoscaler remove the nodes again that were held for local volumes, and have none any more. After
// an error they stay held until the next call.
func (k *KubeClients) ReleaseEmptied(ctx context.Context, t wire.KubeTarget, held []string) {
	claims, err := k.LocalVolumes(ctx, t, held)
	refused, unread := k.Resets.Refusals(ctx, t.Ref, held)
	err = cmp.Or(err, unread)
	for _, name := range held {
		if err == nil && len(claims[name]) == 0 && refused[name] == "" {
			err = k.Node(ctx, t, func(ctx context.Context, api KubeAPI) error { return api.ReleaseNode(ctx, name, cluster.VolumesHolder) })
		}
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("nodes stay held for their local volumes", "nodes", held, "error", err)
	}
}
