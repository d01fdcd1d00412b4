package cloudact

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// poolNetworkProblems checks the addresses of a cluster that is about to be created on a pool. It leaves out what the store does not tell.
func poolNetworkProblems(ctx context.Context, c *Cloud, name string, spec cluster.Spec) (out []cloud.AccountProblem) {
	if !spec.Cloud.HasPool() || !c.awaitsControlPlanes(ctx, name) {
		return nil
	}
	if problem, _ := activities.VipProblem(ctx, c.Store, name, spec.Endpoint.VIP); problem != "" { // the creation asks the store again
		out = append(out, cloud.AccountProblem{Field: "spec.endpoint.vip", Problem: problem})
	}
	pool, _ := activities.ReadPool(ctx, c.Store, cluster.Ref{Name: name}, spec.Cloud) // the provider reports the error
	places := spec.Placements(cluster.ControlPlaneGroup)
	if i := slices.IndexFunc(pool.Spec.Machines, func(m cluster.PoolMachine) bool { return m.Serves(places) }); i >= 0 {
		if from := c.Machines.CallsFrom(pool.Spec.Machines[i].Address); firewallBlocks(spec.Network, from) {
			out = append(out, cloud.AccountProblem{
				Field: "spec.network.adminCIDRs", Uncertain: true,
				Problem: fmt.Sprintf("this worker connects to the machines from %s, which none of the ranges contains. Unless NAT gives it an address "+
					"in one of them, the machines lock it out with their first config, and must be wiped at their consoles; add %[1]s/32", from),
			})
		}
	}
	return out
}

// firewallBlocks reports whether the nodes refuse their machine API to an IPv4 address. It is false for an unknown one.
func firewallBlocks(n cluster.Network, from string) bool {
	address, err := netip.ParseAddr(from)
	return err == nil && address.Is4() && n.Refuses(from)
}
