package world

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// In the plans of cloudscale.ch, endpointKey is the key of the load balancer, and the others are parameters of its listener.
const (
	endpointKey  = "lb"
	paramAllowed = "allowedCIDRs"
	paramFormer  = "formerCIDRs"
)

func (a account) EndpointHost(have []cloud.Resource) string { return a.vendor.EndpointHost(have) }

// behindEndpoint returns the control planes that serve the endpoint of a cluster.
func (w *World) behindEndpoint(of cluster.Ref) []*machine {
	lb := w.resource(of.UID, endpointKey)
	return slices.DeleteFunc(w.apiServers(of), func(m *machine) bool {
		return m.lacksVIP() || lb != nil && (!slices.Contains(lb.members, m.Ref.ID) || time.Now().Before(lb.checked[m.Ref.ID]))
	})
}

func memberIDs(req cloud.SyncMembersRequest) (ids []string) {
	for _, m := range req.Members {
		ids = append(ids, m.MachineID)
	}
	slices.Sort(ids)
	return ids
}

// withBalancer calls f with the load balancer of a pool, by account.read or account.write.
func (a account) withBalancer(ctx context.Context, by func(context.Context, func() error) error, pool string, f func(*resource)) error {
	return resourceKind{a: a, name: a.vendor.pool}.with(ctx, by, pool, func(r *resource) {
		if r.Kind == kindPool {
			f(a.w.resourceByID(r.Parent))
		} else { // a target group is no part of its load balancer, and outlives it
			f(cmp.Or(a.w.resource(r.Tags[cluster.TagCluster], endpointKey), r))
		}
	})
}

// SyncMembers adds members first. It keeps former ones while only these are healthy.
func (a account) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (out cloud.MembersStatus, err error) {
	const op = "sync the members of the endpoint"
	pool, want := cloud.IDOf(req.Have, a.vendor.pool), memberIDs(req)
	if pool == "" && len(want) > 0 {
		return out, fault.New(fault.Internal, op, "the cluster has no pool")
	}
	var have []string
	healthy := 0
	read := func(lb *resource) {
		up := a.w.behindEndpoint(req.Owner.Cluster)
		if a.w.faults[HealthChecksFail] {
			up = nil
		}
		have, healthy = lb.members, len(up)
		out = cloud.MembersStatus{Total: len(want), Healthy: count(up, func(m *machine) bool { return slices.Contains(want, m.Ref.ID) })}
	}
	if err = a.withBalancer(ctx, a.read, pool, read); err == nil && len(missingFrom(have, want)) > 0 {
		err = a.withBalancer(ctx, a.write, pool, func(lb *resource) {
			for _, id := range missingFrom(lb.members, want) {
				lb.checked[id] = time.Now().Add(a.w.cloud.checkTime)
			}
			lb.members = slices.Sorted(slices.Values(append(missingFrom(lb.members, want), lb.members...)))
			read(lb)
		})
	}
	switch former := missingFrom(want, have); {
	case err != nil || len(former) == 0:
	case len(want) > 0 && out.Healthy == 0 && healthy > 0:
		err = fault.New(fault.NotYet, op, "no new member is healthy yet, so the previous members are kept")
	default:
		err = a.withBalancer(ctx, a.write, pool, func(lb *resource) { lb.members = missingFrom(former, lb.members) })
	}
	if fault.Is(err, fault.NotFound) && len(want) == 0 {
		return cloud.MembersStatus{}, nil
	}
	return out, err
}

func (a account) CompareMembers(ctx context.Context, req cloud.SyncMembersRequest) (out []cloud.Deviation, err error) {
	pool, want := cloud.IDOf(req.Have, a.vendor.pool), memberIDs(req)
	if pool == "" {
		return nil, nil
	}
	err = a.withBalancer(ctx, a.read, pool, func(lb *resource) {
		out = append(deviations("does not forward to ", missingFrom(lb.members, want)), deviations("forwards to ", missingFrom(want, lb.members))...)
	})
	return out, err
}

// reconcileAllowed makes a listener admit the ranges of its step, and not those of an earlier spec. A listener without ranges
// admits every address, and stays so.
func (a account) reconcileAllowed(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	listeners := resourceKind{a: a, name: kindListener}
	var have []string
	if err := listeners.with(ctx, a.read, i.ID, func(r *resource) { have = r.allowed }); err != nil {
		return err
	}
	allowed := ranges(req.Step, paramAllowed)
	former := missingFrom(allowed, ranges(req.Step, paramFormer))
	want := append(missingFrom(former, have), missingFrom(have, allowed)...)
	if len(have) == 0 || len(allowed) == 0 || slices.Equal(want, have) {
		return nil
	}
	return listeners.with(ctx, a.write, i.ID, func(r *resource) { r.allowed = want })
}

func (a account) compareAllowed(ctx context.Context, req cloud.EnsureResourceRequest, i *item) (out []cloud.Deviation, err error) {
	err = resourceKind{a: a, name: kindListener}.with(ctx, a.read, i.ID, func(r *resource) {
		allowed := ranges(req.Step, paramAllowed)
		out = deviations("does not admit ", missingFrom(r.allowed, allowed))
		if len(r.allowed) == 0 && len(allowed) > 0 {
			out = []cloud.Deviation{{Text: "admits every address", ByHand: "set the ranges of the listener in the cloud's control panel"}}
		}
	})
	return out, err
}

// ranges returns a parameter that is a list.
func ranges(s cloud.Step, param string) []string {
	return strings.FieldsFunc(s.Param(param), func(r rune) bool { return r == ',' })
}

// missingFrom returns those of all that a list lacks.
func missingFrom(list, all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(list, s) })
}

func deviations(verb string, objects []string) (out []cloud.Deviation) {
	for _, o := range objects {
		out = append(out, cloud.Deviation{Text: verb + o})
	}
	return out
}
