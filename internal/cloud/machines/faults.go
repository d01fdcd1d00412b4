package machines

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// Faults implements cloud.Pool. It uses the pool of the record, since that of a group may be older.
func (p *Provider) Faults(ctx context.Context, of cluster.Ref, nodes []string) (map[string][]live.MachineFault, error) {
	all, err := p.owned(ctx, cloud.Owner{Cluster: of})
	if err != nil {
		return nil, err
	}
	rec, err := p.store.Record(ctx, of)
	if err != nil {
		return nil, err
	}
	pool, err := p.store.Pool(ctx, rec.Spec.Cloud.Pool)
	if err != nil {
		return nil, err
	}
	bundle, err := p.store.Bundle(ctx, of)
	if err != nil {
		return nil, err
	}
	claims := slices.DeleteFunc(slices.Clone(all), func(c cluster.Claim) bool { return c.State != cluster.ClaimMember || !slices.Contains(nodes, c.Name) })
	var addresses []string
	for _, c := range claims {
		addresses = append(addresses, c.Use.Address)
	}
	out := map[string][]live.MachineFault{}
	for i, s := range p.look(ctx, bundle, addresses) {
		c, isSeen := claims[i], func(o cluster.Claim) bool { return s.is(o.Identity) }
		// Another node may have got its address, and have a disk with the same bus path.
		if isUp(s.hardware) && (isSeen(c) || s.hasSystemDiskOf(c) && !slices.ContainsFunc(all, isSeen)) {
			entry, _ := pool.Named(c.Name)
			out[c.Name] = poolplan.MachineFaults(rec, poolplan.Candidate{Entry: entry, Claim: c, Hardware: s.hardware, Address: s.address})
		}
	}
	return out, nil
}
