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
)

var _ cloud.Retaker = (*Provider)(nil)

// IsUnreachable implements cloud.Retaker.
func (p *Provider) IsUnreachable(ctx context.Context, c cluster.Claim) bool {
	bundle, err := p.store.Bundle(ctx, c.Use.Cluster)
	if err != nil {
		return false
	}
	pool, _ := p.pool(ctx) // it only adds addresses
	seen, _ := p.locate(ctx, bundle, pool, c)
	return ctx.Err() == nil && (!seen.is(c.Identity) || seen.hardware.Maintenance)
}

// Reserve implements cloud.Retaker.
func (p *Provider) Reserve(ctx context.Context, ref cloud.MachineRef) error {
	all, err := p.claimsFor(ctx, ref)
	if err != nil {
		return err
	}
	own := named(all, ref)
	if len(own) == 0 {
		return fault.New(fault.NotFound, "reserve machine "+ref.ID, "no machine of the pool is claimed for it")
	}
	c, by := own[0], cluster.Reservation{Cluster: ref.Owner.Cluster.Name, Group: own[0].Use.Group}
	if c.Reserved != by {
		c.Reserved = by
		_, err = p.store.PutClaim(ctx, c)
	}
	return err
}

// withheld returns why a group must leave a machine alone although no claim has it; empty if it need not.
func (f freeMachine) withheld(clusterName, group string, now time.Time) string {
	if slices.Contains(f.namesakes, clusterName) && !f.used {
		return "the cluster still has a node of that name"
	}
	by, until := f.Claim.Reserved, f.Claim.ReservedUntil()
	if !now.Before(until) || by == (cluster.Reservation{Cluster: clusterName, Group: group}) {
		return ""
	}
	return fmt.Sprintf("it is reserved until %s for group %s of cluster %q, which reinstalls it; to end that now, run: %s",
		until.UTC().Format("15:04 UTC"), by.Group, by.Cluster, remedy.ForgetMachine(f.Entry.Name))
}

// namesakes returns the clusters that have a node with a name. After a new mainboard, its claim has another MAC address than its entry.
func namesakes(claims []cluster.Claim, name string) (clusters []string) {
	for _, c := range claims {
		if c.Name == name && !c.Free() && c.State != cluster.ClaimDirty {
			clusters = append(clusters, c.Use.Cluster.Name)
		}
	}
	return clusters
}

// hasNewBoard reports whether a sighting is the machine of a claim with the identity that people have since written into its entry. It waits
// in maintenance mode, or runs from the system disk of the claim.
func (p *Provider) hasNewBoard(ctx context.Context, pool cluster.Pool, c cluster.Claim, s sighting) bool {
	entry, _ := pool.Named(c.Name)
	now := entry.Identity()
	if c.State == cluster.ClaimTaken || !s.is(now) || !s.hardware.Maintenance && !s.hasSystemDiskOf(c) {
		return false
	}
	// A claim is written before a config is sent, so one that is read after the sighting shows whether the machine has been taken again.
	claims, err := p.claims(ctx)
	return err == nil && !slices.ContainsFunc(claims, func(o cluster.Claim) bool {
		return o.MAC != c.MAC && !o.Free() && (o.MAC == now.MAC || slices.Contains(o.MACs, now.MAC))
	})
}

// unreturned describes the dirty machines of a group that wants one.
func unreturned(claims []cluster.Claim, s cloud.MachineSpec) (out []string) {
	for _, c := range claimsOf(claims, s.Owner) {
		if c.State == cluster.ClaimDirty && c.Use.Flavor == s.Flavor {
			out = append(out, fmt.Sprintf("%s: it is dirty (%s); repair it and wait until it is free, or add another machine to the pool", c.Name, c.Note))
		}
	}
	return out
}
