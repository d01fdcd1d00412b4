package machines

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// CheckAccount implements cloud.AccountChecker. It reads the free machines, and shares them out among the groups in their order.
func (p *Provider) CheckAccount(ctx context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	claims, err := p.claims(ctx)
	if err != nil {
		return nil, err
	}
	offer, err := p.offer(ctx, claims, time.Now())
	if err != nil {
		return nil, err
	}
	returning, err := p.afterReset(ctx, claims, n.Retakes)
	if err != nil {
		return nil, err
	}
	offer.free = slices.Concat(returning, offer.free)
	name := n.Infrastructure.Owner.Cluster.Name
	var out []cloud.AccountProblem
	for _, m := range n.Machines {
		target, missing := n.Targets[m.Field], m.Now
		for _, c := range claims { // of a creation that is continued, or of a cluster that is checked again
			has := (c.State == cluster.ClaimTaken || c.State == cluster.ClaimMember) && !slices.Contains(n.Retakes, c.Use.MachineID)
			if has && !n.Exists && c.Use.Cluster.Name == name && c.Use.Group == target.Group {
				missing--
			}
		}
		fit, unfit := offer.judge(name, m.Flavor, m.Zones, target)
		if len(fit) < missing {
			out = append(out, cloud.AccountProblem{
				Field:   m.Field,
				Problem: fmt.Sprintf("needs %d free machines of flavor %q, and the pool has %d%s", missing, m.Flavor, len(fit), reasons(unfit)),
			})
		}
		taken := fit[:max(0, min(missing, len(fit)))]
		out = append(out, lostImages(m.Field, taken, target)...)
		offer.free = slices.DeleteFunc(offer.free, func(f freeMachine) bool {
			return slices.ContainsFunc(taken, func(c poolplan.Candidate) bool { return c.Entry.Name == f.Entry.Name })
		})
	}
	return out, nil
}

// afterReset reads the used machines with some ids, and returns them as they would be offered after their reset.
func (p *Provider) afterReset(ctx context.Context, claims []cluster.Claim, ids []string) (out []freeMachine, err error) {
	pool, err := p.pool(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range claims {
		entry, listed := pool.Named(c.Name)
		if c.Free() || !listed || !slices.Contains(ids, c.Use.MachineID) {
			continue
		}
		bundle, err := p.store.Bundle(ctx, c.Use.Cluster)
		if err != nil {
			return nil, err
		}
		seen, found := p.locate(ctx, bundle, pool, c)
		f := freeMachine{Candidate: poolplan.Candidate{Entry: entry, Claim: c, Hardware: seen.hardware, Address: seen.address}, used: true}
		if !found {
			f.missing = seen.instead(c.Identity)
		}
		if _, fixed := entry.FixedAddress(); fixed && fault.Is(seen.err, fault.Unavailable) {
			f.missing += "; with a new mainboard or network card it has no address, until you " + string(remedy.ResetAtConsole())
		}
		out = append(out, f)
	}
	return out, nil
}
