package activities

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// poolNetworkProblems checks the addresses of a cluster that is about to be created on a pool. It leaves out what the store does not tell.
func poolNetworkProblems(ctx context.Context, c *Cloud, name string, spec cluster.Spec) (out []cloud.AccountProblem) {
	if !spec.Cloud.HasPool() || !c.awaitsControlPlanes(ctx, name) {
		return nil
	}
	if problem, _ := vipProblem(ctx, c.Store, name, spec.Endpoint.VIP); problem != "" { // the creation asks the store again
		out = append(out, cloud.AccountProblem{Field: "spec.endpoint.vip", Problem: problem})
	}
	pool, _ := ReadPool(ctx, c.Store, cluster.Ref{Name: name}, spec.Cloud) // the provider reports the error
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

// vipProblem returns why a new cluster cannot have a virtual IP address, empty if it can. A damaged record is left out, so that it stops no
// other cluster.
func vipProblem(ctx context.Context, s Store, name, vip string) (string, error) {
	if vip == "" {
		return "", nil
	}
	names, err := s.Names(ctx)
	for _, other := range names {
		switch rec, _, err := s.Record(ctx, other); {
		case fault.Is(err, fault.Unavailable, fault.RateLimited):
			return "", err
		case err == nil && other != name && rec.Phase != cluster.PhaseDeleted && rec.Spec.Endpoint.VIP == vip:
			return fmt.Sprintf("is that of cluster %q, too; choose an unused address", other), nil
		}
	}
	return "", err
}

// RefuseUsedVIP returns Invalid if another cluster has the virtual IP address of one that is created or recovered.
func RefuseUsedVIP(ctx context.Context, s Store, name string, spec cluster.Spec) error {
	problem, err := vipProblem(ctx, s, name, spec.Endpoint.VIP)
	if problem != "" {
		return fault.New(fault.Invalid, "check the spec", "spec.endpoint.vip: %s", problem)
	}
	return err
}

// firewallBlocks reports whether the nodes refuse their machine API to an IPv4 address. It is false for an unknown one.
func firewallBlocks(n cluster.Network, from string) bool {
	address, err := netip.ParseAddr(from)
	return err == nil && address.Is4() && !slices.ContainsFunc(append([]string{n.CIDR}, n.AdminCIDRs...), func(text string) bool {
		p, err := netip.ParsePrefix(text)
		return err == nil && p.Contains(address)
	})
}
