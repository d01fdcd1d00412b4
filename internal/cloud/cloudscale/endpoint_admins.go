package cloudscale

import (
	"context"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
)

// reconcileAllowed adds the ranges of the step to an existing listener and removes those of an
// earlier spec. Other ranges stay: they are addresses of nodes, or were added by hand. A node that
// only an earlier range allowed gets its own address in the same change, so that it never loses
// access.
func (e *endpoint) reconcileAllowed(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	if i.Fresh { // it has the ranges of the step
		return nil
	}
	allowed, err := e.allowed(ctx, req.Step)
	if err != nil || len(allowed) == 0 {
		return err
	}
	former := splitList(req.Step.Param(paramFormer))
	var nodes []netip.Addr
	if len(former) > 0 {
		machines, err := e.ListMachines(ctx, cloud.Owner{Cluster: req.Owner.Cluster})
		if err != nil {
			return err
		}
		for _, m := range machines {
			if addr, err := netip.ParseAddr(m.Public); err == nil {
				nodes = append(nodes, addr)
			}
		}
	}
	err = e.changeAllowed(ctx, req.Owner, "admit administrators to the endpoint", func(have []string) []string {
		return allowedRanges(have, allowed, former, nodes)
	})
	if err != nil || len(former) == 0 {
		return err
	}
	// A machine that was created after the list was read may have been allowed by a range
	// that is removed now.
	return e.admitAll(ctx, req.Owner)
}

// allowedRanges returns the ranges of a listener after a change of spec.network.adminCIDRs.
func allowedRanges(have, allowed, former []string, nodes []netip.Addr) []string {
	out := slices.DeleteFunc(slices.Clone(have), func(c string) bool { return slices.Contains(former, c) && !slices.Contains(allowed, c) })
	return withAccess(withRanges(out, allowed...), []*nodeAccess{{nodes: nodes, allow: true}})
}

// withRanges returns ranges with those of more that they lack.
func withRanges(have []string, more ...string) []string {
	out := slices.Clone(have)
	for _, c := range more {
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
