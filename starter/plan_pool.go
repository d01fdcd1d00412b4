package starter

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/phrase"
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

// explainPool completes the changes whose effect depends on the entries of a pool.
func (p *planAnswer) explainPool(ctx context.Context, rec cluster.Record, from compare.Existing) error {
	had, gets, err := compare.Pools(ctx, rec.Spec, p.wanted.Spec, from)
	if err != nil {
		return err
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Field == cluster.PoolField {
			p.pool = poolChange{plan.PoolChanges(had, gets), plan.OtherImages(rec, gets, p.addresses)}
			p.pool.describe(c)
		} else if kept := plan.KeptImages(c.Field, rec.Spec, gets, p.addresses); len(kept) > 0 && c.Machines != nil {
			c.Machines, c.Note = new(max(*c.Machines-len(kept), 0)), "the pool has the image of "+phrase.SomeNames(kept)
		}
	}
	return nil
}

// poolChange says which entries of a pool differ, and which nodes get another image by that.
type poolChange struct {
	entries  string
	reimaged []string
}

func (p poolChange) describe(c *plan.FieldChange) {
	c.Effect, c.Machines, c.Note = plan.EffectNow, nil, p.entries
	if len(p.reimaged) > 0 {
		c.Effect, c.Machines, c.Note = plan.EffectReboot, new(len(p.reimaged)), p.entries+"; another image for "+phrase.SomeNames(p.reimaged)
	}
}

// omitUpToDate takes the nodes out of the change of a pool that a worker has seen with their new image, as after a rollback.
func (p *planAnswer) omitUpToDate() {
	p.pool.reimaged = slices.DeleteFunc(p.pool.reimaged, func(name string) bool {
		for _, s := range p.Stages {
			for _, n := range s.Nodes {
				if n.Name == name && (s.Kind == plan.StageTalos || s.Kind == plan.StageMachines) {
					return false
				}
			}
		}
		return true
	})
	if i := slices.IndexFunc(p.Changes, func(c plan.FieldChange) bool { return c.Field == cluster.PoolField }); i >= 0 {
		p.pool.describe(&p.Changes[i])
	}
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
