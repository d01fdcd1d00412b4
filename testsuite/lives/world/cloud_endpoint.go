package world

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// In the plans of cloudscale.ch, endpointKey is the key of the load balancer, and the others are parameters of its listener.
const (
	endpointKey  = "lb"
	paramAllowed = "allowedCIDRs"
	paramFormer  = "formerCIDRs"
)

func (account) EndpointHost(have []cloud.Resource) string { return planner.EndpointHost(have) }

// behindEndpoint returns the control planes that serve the endpoint of a cluster.
func (w *World) behindEndpoint(of cluster.Ref) []*machine {
	lb := w.resource(of.UID, endpointKey)
	return slices.DeleteFunc(w.apiServers(of), func(m *machine) bool { return lb != nil && !slices.Contains(lb.members, m.Ref.ID) })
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
	return resourceKind{a: a, name: kindPool}.with(ctx, by, pool, func(r *resource) { f(a.w.resourceByID(r.Parent)) })
}

func (a account) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (out cloud.MembersStatus, err error) {
	pool, want := cloud.IDOf(req.Have, kindPool), memberIDs(req)
	if pool == "" && len(want) > 0 {
		return out, fault.New(fault.Internal, "sync the members of the endpoint", "the cluster has no pool")
	}
	same := false
	read := func(lb *resource) {
		same = slices.Equal(lb.members, want)
		out = cloud.MembersStatus{Total: len(lb.members), Healthy: len(a.w.behindEndpoint(req.Owner.Cluster))}
	}
	if err = a.withBalancer(ctx, a.read, pool, read); err == nil && !same {
		err = a.withBalancer(ctx, a.write, pool, func(lb *resource) {
			lb.members = want
			read(lb)
		})
	}
	if fault.Is(err, fault.NotFound) && len(want) == 0 {
		return cloud.MembersStatus{}, nil
	}
	return out, err
}

func (a account) CompareMembers(ctx context.Context, req cloud.SyncMembersRequest) (out []cloud.Deviation, err error) {
	pool, want := cloud.IDOf(req.Have, kindPool), memberIDs(req)
	if pool == "" {
		return nil, nil
	}
	err = a.withBalancer(ctx, a.read, pool, func(lb *resource) {
		out = append(deviations("does not forward to ", missingFrom(lb.members, want)), deviations("forwards to ", missingFrom(want, lb.members))...)
	})
	return out, err
}

// reconcileAllowed makes a listener admit the ranges of its step, and not those of an earlier spec.
func (a account) reconcileAllowed(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	listeners := resourceKind{a: a, name: kindListener}
	var have []string
	if err := listeners.with(ctx, a.read, i.ID, func(r *resource) { have = r.allowed }); err != nil {
		return err
	}
	allowed := ranges(req.Step, paramAllowed)
	former := missingFrom(allowed, ranges(req.Step, paramFormer))
	want := append(missingFrom(former, have), missingFrom(have, allowed)...)
	if slices.Equal(want, have) {
		return nil
	}
	return listeners.with(ctx, a.write, i.ID, func(r *resource) { r.allowed = want })
}

func (a account) compareAllowed(ctx context.Context, req cloud.EnsureResourceRequest, i *item) (out []cloud.Deviation, err error) {
	err = resourceKind{a: a, name: kindListener}.with(ctx, a.read, i.ID, func(r *resource) {
		out = deviations("does not admit ", missingFrom(r.allowed, ranges(req.Step, paramAllowed)))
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
