package machines

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// CheckResets implements cloud.Pool. It does not search for a machine that has moved: the check at its reset covers that one.
func (p *Provider) CheckResets(ctx context.Context, of cluster.Ref, q cloud.ResetQuery) ([]cluster.ResetVerdict, error) {
	claims, err := p.owned(ctx, cloud.Owner{Cluster: of})
	claims = slices.DeleteFunc(claims, func(c cluster.Claim) bool {
		named := slices.Contains(q.Nodes, c.Name) || slices.Contains(q.Nodes, c.Use.MachineID) || slices.Contains(q.Groups, c.Use.Group)
		return !q.Deletion && (!named || c.State != cluster.ClaimMember)
	})
	if err != nil || len(claims) == 0 {
		return nil, err
	}
	rec, err := p.store.Record(ctx, of)
	if err != nil {
		return nil, err
	}
	bundle, err := p.store.Bundle(ctx, of)
	if err != nil {
		return nil, err
	}
	pool, err := p.pool(ctx)
	if err != nil && !q.Deletion {
		return nil, err
	}
	out := make([]cluster.ResetVerdict, len(claims))
	concurrently(len(claims), func(i int) {
		c := claims[i]
		entry, _ := pool.Named(c.Name)
		for _, s := range p.look(ctx, bundle, distinct([]string{c.Use.Address, entry.StaticAddress, entry.Address}, nil)) {
			if !s.hardware.Maintenance && (s.is(c.Identity) || p.hasNewBoard(ctx, pool, c, s)) {
				r := resetOf(rec, pool, c, s)
				r.Deletion = r.Deletion || q.Deletion
				out[i] = r.Check()
			}
		}
	})
	if ctx.Err() != nil {
		return nil, fault.Wrap(fault.Unavailable, "read the machines of the pool", ctx.Err())
	}
	return slices.DeleteFunc(out, func(v cluster.ResetVerdict) bool { return v.Node == "" }), nil
}

// checkReset is the check at the reset itself. It uses the pool of the record, since that of a group may be older.
func (p *Pools) checkReset(ctx context.Context, c cluster.Claim, seen sighting) (cluster.ResetVerdict, error) {
	rec, err := p.store.Record(ctx, c.Use.Cluster)
	if err != nil {
		return cluster.ResetVerdict{}, err
	}
	pool, err := p.store.Pool(ctx, rec.Spec.Cloud.Pool)
	if err != nil && rec.Phase != cluster.PhaseDeleting { // a cluster can be deleted without it
		return cluster.ResetVerdict{}, err
	}
	return resetOf(rec, pool, c, seen).Check(), nil
}

func resetOf(rec cluster.Record, pool cluster.Pool, c cluster.Claim, seen sighting) poolplan.Reset {
	entry, _ := pool.Named(c.Name)
	deletion := rec.Phase == cluster.PhaseDeleting
	return poolplan.Reset{
		Candidate: poolplan.Candidate{Entry: entry, Claim: c, Hardware: seen.hardware, Address: seen.address},
		Imported:  rec.Nodes[c.Name].IsImported(), Deletion: deletion,
		LosesBuild: poolplan.LosesBuild(rec, c.Name, seen.hardware.BootID, seen.hardware.System()),
		// Only a creation leaves a failure in that phase. The nodes of a recovery are older than it.
		Rollback: deletion && rec.Failure != "" && rec.Recovery == nil && !rec.IsImported(),
	}
}
