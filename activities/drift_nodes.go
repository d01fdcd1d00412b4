package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
)

// RestoreNodesInput names a cluster.
type RestoreNodesInput struct {
	Ref cluster.Ref `json:"ref"`
	// AllTaints sets the taints of any effect, since etcd has returned to a time when the nodes may not have had them.
	AllTaints bool `json:"allTaints,omitempty"`
}

// RestoreNodesResult names the nodes that had to change. A long list is cut, and ends with the number of the others.
type RestoreNodesResult struct {
	Changed []string `json:"changed,omitempty"`
}

// RestoreNodes gives Node objects the labels and taints of their groups that they lack, as far as plan.IsRestored
// allows, and releases those that ended workflows have left held. It needs the lock of the cluster, so that no
// holder starts again meanwhile. Safe to repeat.
func (k *Kube) RestoreNodes(ctx context.Context, in RestoreNodesInput) (RestoreNodesResult, error) {
	defer heartbeat(ctx, "restoring labels and taints")()
	var out RestoreNodesResult
	api, rec, err := k.api(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	nodes, err := k.list(ctx, KubeTarget{Ref: in.Ref}, api)
	if err != nil {
		return out, err
	}
	for _, n := range nodes {
		group := groupOfNode(rec, n.Name)
		if group == "" {
			continue
		}
		labels, taints := plan.MissingNodeSettings(rec.Spec, group, n.Labels, n.Taints)
		taints = slices.DeleteFunc(taints, func(t cluster.Taint) bool { return !in.AllTaints && !plan.IsRestored(t) })
		left, err := k.holdIsLeft(ctx, n, nodes)
		if err != nil {
			return out, err
		}
		if len(labels)+len(taints) == 0 && !left {
			continue
		}
		err = k.node(ctx, KubeTarget{Ref: in.Ref}, func(ctx context.Context, api KubeAPI) error {
			if left {
				if err := api.ReleaseNode(ctx, n.Name, n.Holder); err != nil {
					return err
				}
			}
			if len(labels) > 0 {
				if err := api.SetLabels(ctx, n.Name, labels); err != nil {
					return err
				}
			}
			if len(taints) > 0 {
				return api.SetTaints(ctx, n.Name, nil, taints)
			}
			return nil
		})
		if err != nil {
			return out, fault.Wrap(fault.KindOf(err), "restore node "+n.Name, err)
		}
		out.Changed = append(out.Changed, n.Name)
	}
	slices.Sort(out.Changed)
	out.Changed = firstOf(out.Changed, mostNames)
	return out, nil
}
