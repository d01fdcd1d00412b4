package versionact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// refuseUnlisted returns Invalid if a node is back whose entry was removed while it was unreachable. A change would take its patches away.
func (v *Versions) refuseUnlisted(ctx context.Context, p cloud.Provider, rec cluster.Record, want cluster.Spec, machines []cloud.Machine) error {
	if !p.Capabilities().Pool {
		return nil
	}
	pool, err := activities.ReadPool(ctx, v.Store, rec.Ref, want.Cloud)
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
		if f, err := activities.ReadFacts(ctx, v.Machines, bundle, node); err == nil && f.Stage != activities.StageMaintenance {
			return fault.New(fault.Invalid, "check the pool", "%s: lacks %s, which is a node of the cluster and answers again; put its entry back, and run: %s",
				cluster.PoolField, m.Name, remedy.ApplyEdited(remedy.File))
		}
	}
	return nil
}
