package starter

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// storePool stores the pool of a spec that is not published, so that a worker can check its machines. It has no effect on a cluster.
func (a storeAccess) storePool(ctx context.Context, l loaded) error {
	body, has := l.Documents[cluster.PoolField]
	if !has {
		return nil
	}
	st, err := a.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	_, _, err = st.PutBody(ctx, l.Cluster.Metadata.Name, secrets.NewValue(body))
	return err
}

// explainPool adds to the change of a pool which of its entries differ, and the nodes that get another image by that.
func (p *planAnswer) explainPool(ctx context.Context, rec cluster.Record, from compare.Existing) error {
	i := slices.IndexFunc(p.Changes, func(c plan.FieldChange) bool { return c.Field == cluster.PoolField })
	if i < 0 {
		return nil
	}
	had, gets, err := compare.Pools(ctx, rec.Spec, p.wanted.Spec, from)
	c := &p.Changes[i]
	c.Note = plan.PoolChanges(had, gets)
	if nodes := plan.OtherImages(rec, gets, p.addresses); len(nodes) > 0 && err == nil {
		c.Effect, c.Machines, c.Note = plan.EffectReboot, new(len(nodes)), c.Note+"; another image for "+someNames(nodes)
	}
	return err
}

// takenBy lists what a new cluster takes from its pool.
func takenBy(s cluster.Spec) []planned {
	endpoint := planned{Kind: "endpoint", Name: s.Endpoint.Address, Detail: "set in the spec; must forward port 6443 to the control planes"}
	if vip := s.Endpoint.VIP; vip != "" {
		endpoint.Detail = "the control planes share the virtual IP address " + vip
	}
	cp := s.ControlPlane
	role := ""
	if len(s.NodeGroups) == 0 {
		role = ", runs pods"
	}
	out := []planned{
		endpoint,
		{Kind: "control plane", Name: cluster.ControlPlaneGroup, Count: cp.Replicas, Zone: cp.Zone, Detail: cp.Flavor + " from the pool" + role},
	}
	for _, g := range s.NodeGroups {
		out = append(out, planned{Kind: "worker", Name: g.Name, Count: g.InitialCount(), Zone: g.Zone, Detail: g.Flavor + " from the pool" + scales(g)})
	}
	return out
}

// nodesText names the nodes whose machine config changes.
func nodesText(g cluster.GroupConfig) string {
	if g.Node != "" {
		return "node " + g.Node
	}
	return groupText(g.Group)
}
