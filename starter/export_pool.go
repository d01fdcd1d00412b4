package starter

import (
	"context"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// addClaimedNodes adds the cluster's members of a pool, and reports whether it has read them. The store knows them without any group.
func (e *clusterExport) addClaimedNodes(ctx context.Context) bool {
	if !e.rec.Spec.Cloud.HasPool() {
		return false
	}
	claims, err := e.st.Claims().All(ctx)
	if err != nil {
		e.unconfirmed("the claims of the pool's machines cannot be read: %v", err)
		return false
	}
	for _, c := range claims {
		if u := c.Use; c.State == cluster.ClaimMember && u.Cluster == e.rec.Ref {
			e.addNode(exportedNode{Name: c.Name, Group: u.Group, Role: u.Role, Address: u.Address, Private: u.Private})
		}
	}
	return true
}

// ownPatches returns the patches that the recorded pool has for a machine; none on a cloud.
func (e *clusterExport) ownPatches(ctx context.Context, name string) ([]cluster.Patch, error) {
	if !e.rec.Spec.Cloud.HasPool() {
		return nil, nil
	}
	if e.pool == nil {
		body, err := e.stored(ctx, e.rec.Spec.Cloud.Pool)
		if err != nil {
			return nil, err
		}
		pool, err := cluster.DecodeStoredPool(body.Reveal())
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, "read the pool", err)
		}
		e.pool = &pool
	}
	machine, _ := e.pool.Named(name)
	return machine.OwnPatches(), nil
}
