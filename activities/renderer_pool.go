package activities

import (
	"context"
	"net/netip"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// Follow makes the renderer use the present facts of a pool's node that has just been identified, instead of those with which its machine
// was taken. Errors: those of the store; Unavailable when the node does not answer.
func (r *Renderer) Follow(ctx context.Context, m Machines, t wire.UpgradeTarget) error {
	pool, err := r.Pool(ctx)
	entry, listed := pool.Named(t.Node.Name)
	if err != nil || !listed {
		return err
	}
	var h live.Hardware
	if _, fixed := entry.FixedAddress(); fixed || t.Role == cluster.RoleControlPlane && r.Rec.Spec.Endpoint.VIP != "" { // others' configs name no link
		ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
		defer cancel()
		// A node that cannot list its hardware may need its next config for that.
		if h, err = m.Hardware(ctx, r.Bundle, t.Node.Address); fault.Is(err, fault.Unavailable) {
			return err
		}
	}
	subnet, _ := netip.ParsePrefix(r.Rec.Spec.Network.CIDR) // the spec is valid
	r.followed.Store(t.Node.Name, func(n cluster.NodeRecord) cluster.NodeRecord { return poolplan.PresentFacts(n, entry, h, subnet) })
	return nil
}

// follow gives a record what Follow has found of a node, and reports whether that differs.
func (r *Renderer) follow(rec *cluster.Record, name string) bool {
	found, _ := r.followed.Load(name)
	change, ok := found.(func(cluster.NodeRecord) cluster.NodeRecord)
	return ok && rec.ChangeNode(name, change)
}

// RecordFollowed stores what Follow has found of a node that is about to get its config, so that all later renderers agree. Safe to repeat.
func (r *Renderer) RecordFollowed(ctx context.Context, name string) error {
	if rec := r.Rec; !r.follow(&rec, name) {
		return nil
	}
	_, err := SwapRecord(ctx, r.Store, time.Now, r.Rec.Ref, func(rec *cluster.Record) (bool, error) {
		return rec.Nodes[name].MachineID == r.Rec.Nodes[name].MachineID && r.follow(rec, name), nil
	})
	return err
}
