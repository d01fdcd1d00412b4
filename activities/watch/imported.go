package watch

import (
	"context"
	"slices"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// listNodes lists the nodes of a cluster. Imported members have the provider IDs of their machines, whichever they have in Kubernetes. An ID
// can never be changed, and only the autoscaler needs one. So a node that lacks it gets it only once its group may change its size.
func (w *Watch) listNodes(ctx context.Context, target wire.KubeTarget, api activities.KubeAPI, facts []wire.MemberFact) ([]live.KubeNode, error) {
	nodes, err := w.Kube.List(ctx, target, api)
	if err != nil {
		return nil, err
	}
	wanted := map[string]string{}
	for _, f := range facts {
		wanted[f.Name] = f.ProviderID
	}
	differs := func(n live.KubeNode) bool { return wanted[n.Name] != "" && n.ProviderID != wanted[n.Name] }
	if target.Kubeconfig != "" || !slices.ContainsFunc(nodes, differs) {
		return nodes, nil
	}
	rec, _, err := activities.ReadRecord(ctx, w.Kube.Store, target.Ref)
	if err != nil {
		return nil, err
	}
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		own := rec.Nodes[n.Name]
		if !differs(n) || !own.IsImported() {
			continue
		}
		scales := slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == own.Group && g.Min < g.Max })
		if nodes[i].ProviderID = wanted[n.Name]; scales && n.ProviderID == "" {
			if err := api.SetProviderID(ctx, n.Name, wanted[n.Name]); err != nil { // the next comparison tries again
				activity.GetLogger(ctx).Warn("the provider ID of a node cannot be set", "node", n.Name, "error", err)
			}
		}
	}
	return nodes, nil
}
