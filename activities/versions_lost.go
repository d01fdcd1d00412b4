package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan/poolplan"
	"github.com/ichor-project/ichor/internal/remedy"
)

// withoutLost leaves out the claims whose entries a pool may lose or give another MAC address, since their machines are dead or changed. That
// frees and resets nothing: a claim has the identity and the last address of its machine.
func withoutLost(ctx context.Context, clouds Clouds, rec cluster.Record, had, gets cluster.Pool, claims []cluster.Claim) []cluster.Claim {
	if len(poolplan.PoolRefusals(rec.Ref, had, gets, claims)) == 0 {
		return claims
	}
	pool, _, err := openAs[cloud.Retaker](ctx, clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return claims
	}
	lost := make([]bool, len(claims))
	_ = attempt.Each(claims, func(i int, c cluster.Claim) error { // a machine that cannot be asked is not lost
		settled := c.State == cluster.ClaimMember || c.State == cluster.ClaimDirty // others are silent while they reboot
		stays := slices.ContainsFunc(gets.Spec.Machines, func(m cluster.PoolMachine) bool { return m.MAC == c.MAC })
		lost[i] = settled && !stays && len(poolplan.PoolRefusals(rec.Ref, had, gets, claims[i:i+1])) > 0 && pool.IsUnreachable(ctx, c)
		return nil
	})
	var out []cluster.Claim
	for i, c := range claims {
		if !lost[i] {
			out = append(out, c)
		}
	}
	return out
}

// refuseUnlisted returns Invalid if a node is back whose entry was removed while it was unreachable. A change would take its patches away.
func (v *Versions) refuseUnlisted(ctx context.Context, p cloud.Provider, rec cluster.Record, want cluster.Spec, machines []cloud.Machine) error {
	if !p.Capabilities().Pool {
		return nil
	}
	pool, err := ReadPool(ctx, v.Store, rec.Ref, want.Cloud)
	if err != nil {
		return err
	}
	for _, m := range machines {
		if _, listed := pool.Named(m.Name); listed || m.State != cloud.MachineRunning {
			continue
		}
		bundle, err := v.Store.Object(ctx, rec.Ref, rec.Pinned.Bundle)
		if err != nil {
			return err
		}
		node := wire.UpgradeTarget{Node: cluster.NodeAddress{Name: m.Name, Address: m.Address()}}
		if f, err := ReadFacts(ctx, v.Machines, bundle, node); err == nil && f.Stage != StageMaintenance {
			return fault.New(fault.Invalid, "check the pool", "%s: lacks %s, which is a node of the cluster and answers again; put its entry back, and run: %s",
				cluster.PoolField, m.Name, remedy.ApplyEdited(remedy.File))
		}
	}
	return nil
}

// refuseUnlisted returns Invalid for a node whose entry was removed while it was unreachable. Its config would lack its address and its patches.
func (r *Renderer) refuseUnlisted(ctx context.Context, name string) error {
	pool, err := r.Pool(ctx)
	if _, listed := pool.Named(name); err != nil || listed || !r.Rec.Spec.Cloud.HasPool() {
		return err
	}
	return fault.New(fault.Invalid, "apply the config of "+name, "the pool lacks %s; put its entry back, change nothing else, and run: %s",
		name, remedy.ApplyEdited(remedy.File))
}
