package starter

import (
	"context"

	"github.com/ichor-project/ichor/internal/cluster"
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
