package cloudscale

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SyncMembers implements cloud.Infrastructure. Members are compared by address, so a call without
// an answer is NotYet and can be repeated. Former members stay until one of the wanted ones is
// healthy, unless no former member is healthy. In the end all nodes of the cluster may connect to
// the endpoint.
func (e *endpoint) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (cloud.MembersStatus, error) {
	const op = "sync endpoint members"
	pool := cloud.IDOf(req.Have, kindPool)
	if pool == "" {
		if len(req.Members) == 0 {
			return cloud.MembersStatus{}, nil
		}
		return cloud.MembersStatus{}, fault.New(fault.Internal, op, "the cluster has no load balancer pool")
	}
	have, err := e.members(ctx, pool)
	if fault.Is(err, fault.NotFound) && len(req.Members) == 0 {
		return cloud.MembersStatus{}, nil
	}
	if err != nil {
		return cloud.MembersStatus{}, err
	}
	added, err := e.addMembers(ctx, req, pool, apiPort, have)
	if err != nil {
		return cloud.MembersStatus{}, err
	}
	if added {
		if have, err = e.members(ctx, pool); err != nil {
			return cloud.MembersStatus{}, err
		}
	}
	good, stale := sortMembers(have, req.Members)
	st := cloud.MembersStatus{Total: len(good), Healthy: countUp(good)}
	if len(good) < len(req.Members) {
		return st, fault.New(fault.NotYet, op, "%d of %d members are listed", len(good), len(req.Members))
	}
	if len(good) > 0 && st.Healthy == 0 && countUp(stale) > 0 {
		return st, fault.New(fault.NotYet, op, "no new member is healthy yet, so the previous members are kept")
	}
	for _, m := range stale {
		err := remove(ctx, e.calls, "pool member "+m.Name, m.UUID, func(ctx context.Context, id string) error {
			return e.sdk.LoadBalancerPoolMembers.Delete(ctx, pool, id)
		})
		if err != nil {
			return st, err
		}
	}
	if len(req.Members) == 0 {
		return st, nil
	}
	return st, e.admitAll(ctx, req.Owner)
}

func (e *endpoint) members(ctx context.Context, pool string) ([]sdk.LoadBalancerPoolMember, error) {
	if !plausibleID(pool) {
		return nil, fault.New(fault.Invalid, "list pool members", "%q is not an id of this cloud", pool)
	}
	var out []sdk.LoadBalancerPoolMember
	err := e.calls.Call(ctx, httpcall.Request{Op: "list pool members"}, func(ctx context.Context) (err error) {
		out, err = e.sdk.LoadBalancerPoolMembers.List(ctx, pool)
		return err
	})
	return out, err
}

func serves(have sdk.LoadBalancerPoolMember, want cloud.Member) bool {
	return servesAt(have, want, apiPort)
}

func servesAt(have sdk.LoadBalancerPoolMember, want cloud.Member, port int) bool {
	return have.Address == want.Address && have.ProtocolPort == port
}

func (e *endpoint) addMembers(
	ctx context.Context, req cloud.SyncMembersRequest, pool string, port int, have []sdk.LoadBalancerPoolMember,
) (added bool, err error) {
	for _, m := range req.Members {
		if slices.ContainsFunc(have, func(h sdk.LoadBalancerPoolMember) bool { return servesAt(h, m, port) }) {
			continue
		}
		subnet, err := subnetFor(req.Have, m)
		if err != nil {
			return added, err
		}
		r := &sdk.LoadBalancerPoolMemberRequest{Name: m.Name, ProtocolPort: port, Address: m.Address, Subnet: subnet}
		r.Tags = apiTags(map[string]string{
			cluster.TagCluster: req.Owner.Cluster.UID, cluster.TagClusterName: req.Owner.Cluster.Name, cluster.TagMachine: m.MachineID,
		})
		// A duplicate is removed by SyncMembers, so the request can be repeated.
		err = e.calls.Call(ctx, httpcall.Request{Op: "add pool member " + m.Name, Verb: httpcall.Change}, func(ctx context.Context) error {
			_, err := e.sdk.LoadBalancerPoolMembers.Create(ctx, pool, r)
			return err
		})
		if fault.Is(err, fault.Invalid) && e.joined(ctx, pool, port, m) {
			err = nil // another process added it at the same time
		}
		if err != nil {
			return added, err
		}
		added = true
	}
	return added, nil
}

// joined reports whether a member exists.
func (e *endpoint) joined(ctx context.Context, pool string, port int, m cloud.Member) bool {
	have, err := e.members(ctx, pool)
	return err == nil && slices.ContainsFunc(have, func(h sdk.LoadBalancerPoolMember) bool { return servesAt(h, m, port) })
}

// subnetFor returns the private subnet that contains a member's address, which the API demands.
func subnetFor(have []cloud.Resource, m cloud.Member) (string, error) {
	const op = "sync endpoint members"
	addr, err := netip.ParseAddr(m.Address)
	if err != nil {
		return "", fault.New(fault.Invalid, op, "%s has no address in the private network (%q)", m.Name, m.Address)
	}
	for _, r := range have {
		for _, a := range r.Attributes {
			if r.Kind != kindSubnet || a.Key != attrCIDR {
				continue
			}
			if c, err := netip.ParsePrefix(a.Value); err == nil && c.Contains(addr) {
				return r.ID, nil
			}
		}
	}
	return "", fault.New(fault.Invalid, op, "the address %s of %s is in none of the cluster's subnets", addr, m.Name)
}

// sortMembers divides members into wanted and stale ones. Of two with the same address the older
// one is wanted.
func sortMembers(have []sdk.LoadBalancerPoolMember, want []cloud.Member) (good, stale []sdk.LoadBalancerPoolMember) {
	have = slices.Clone(have)
	slices.SortFunc(have, func(a, b sdk.LoadBalancerPoolMember) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.UUID, b.UUID))
	})
	seen := map[string]bool{}
	for _, h := range have {
		wanted := slices.ContainsFunc(want, func(w cloud.Member) bool { return serves(h, w) })
		if !wanted || seen[h.Address] {
			stale = append(stale, h)
			continue
		}
		seen[h.Address] = true
		good = append(good, h)
	}
	return good, stale
}

func countUp(ms []sdk.LoadBalancerPoolMember) (n int) {
	for _, m := range ms {
		if m.MonitorStatus == "up" {
			n++
		}
	}
	return n
}
