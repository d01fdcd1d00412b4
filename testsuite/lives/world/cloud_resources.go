package world

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// planner plans the resources of cloudscale.ch, which takes no request.
var planner cloudscale.Provider

// endpointKey is the key of the load balancer in its plans.
const endpointKey = "lb"

type resource struct {
	cloud.Resource
	// members are the ids of the machines to which a load balancer forwards.
	members []string
}

func (account) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return planner.PlanInfrastructure(spec)
}

func (account) PlacementStep(owner cloud.Owner, zone string, shard int) (cloud.Step, error) {
	return planner.PlacementStep(owner, zone, shard)
}

func (account) EndpointHost(have []cloud.Resource) string { return planner.EndpointHost(have) }

func (w *World) resource(uid, key string) *resource {
	if i := slices.IndexFunc(w.resources, func(r *resource) bool { return r.Cluster == uid && r.Key == key }); i >= 0 {
		return w.resources[i]
	}
	return nil
}

func (a account) EnsureResource(ctx context.Context, req cloud.EnsureResourceRequest) (out cloud.ResourceResult, err error) {
	err = a.write(ctx, func() error {
		s, uid := req.Step, req.Owner.Cluster.UID
		if id := s.Param(inventory.ParamExisting); id != "" {
			out.Resource = &cloud.Resource{Kind: s.Kind, Key: s.Key, Name: s.Name, ID: id, Cluster: uid, Ready: true, Foreign: true}
			return nil
		}
		r := a.w.resource(uid, s.Key)
		if r == nil && !req.Create {
			return nil
		}
		if out.Created = r == nil; out.Created {
			n := a.w.next()
			r = &resource{Resource: cloud.Resource{Kind: s.Kind, Key: s.Key, Name: s.Name, ID: fmt.Sprintf("resource-%d", n), Cluster: uid, Ready: true}}
			if s.Key == endpointKey {
				r.Attributes = []cluster.Tag{{Key: inventory.AttrAddress, Value: fmt.Sprintf("198.51.100.%d", 1+n%254)}}
			}
			a.w.resources = append(a.w.resources, r)
		}
		out.Resource = new(r.Resource)
		return nil
	})
	return out, err
}

func (a account) GetResource(ctx context.Context, r cloud.Resource) (cloud.Resource, error) {
	return r, a.read(ctx, func() error {
		if have := a.w.resource(r.Cluster, r.Key); have == nil || have.ID != r.ID {
			return fault.New(fault.NotFound, "read "+r.Kind+" "+r.Name, "there is none")
		}
		return nil
	})
}

func memberIDs(req cloud.SyncMembersRequest) (ids []string) {
	for _, m := range req.Members {
		ids = append(ids, m.MachineID)
	}
	slices.Sort(ids)
	return ids
}

func (a account) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (out cloud.MembersStatus, err error) {
	err = a.write(ctx, func() error {
		lb := a.w.resource(req.Owner.Cluster.UID, endpointKey)
		if lb == nil && len(req.Members) > 0 {
			return fault.New(fault.NotFound, "sync the members of the endpoint", "there is no load balancer")
		}
		if lb != nil {
			lb.members = memberIDs(req)
			out = cloud.MembersStatus{Total: len(lb.members), Healthy: len(a.w.behindEndpoint(req.Owner.Cluster))}
		}
		return nil
	})
	return out, err
}

// behindEndpoint returns the control planes that serve the endpoint of a cluster.
func (w *World) behindEndpoint(of cluster.Ref) []*machine {
	lb := w.resource(of.UID, endpointKey)
	return slices.DeleteFunc(w.apiServers(of), func(m *machine) bool { return lb != nil && !slices.Contains(lb.members, m.Ref.ID) })
}

// CompareResource finds nothing, since resources have no settings here.
func (a account) CompareResource(ctx context.Context, _ cloud.EnsureResourceRequest, r cloud.Resource) ([]cloud.Deviation, error) {
	_, err := a.GetResource(ctx, r)
	return nil, err
}

func (a account) CompareMembers(ctx context.Context, req cloud.SyncMembersRequest) (out []cloud.Deviation, err error) {
	err = a.read(ctx, func() error {
		if lb := a.w.resource(req.Owner.Cluster.UID, endpointKey); lb != nil && !slices.Equal(lb.members, memberIDs(req)) {
			out = []cloud.Deviation{{Text: fmt.Sprintf("forwards to %v instead of %v", lb.members, memberIDs(req))}}
		}
		return nil
	})
	return out, err
}

func (a account) ListResources(ctx context.Context, owner cloud.Owner) (out []cloud.Resource, err error) {
	err = a.read(ctx, func() error {
		for _, r := range slices.Backward(a.w.resources) {
			if r.Cluster == owner.Cluster.UID {
				out = append(out, r.Resource)
			}
		}
		return nil
	})
	return out, err
}

func (a account) DeleteResource(ctx context.Context, r cloud.Resource) (bool, error) {
	err := a.write(ctx, func() error {
		if r.Kind == cloud.KindSubnet && a.w.hasBalancer(r.Cluster) {
			return fault.New(fault.Conflict, "delete "+r.Kind, "a load balancer uses it")
		}
		a.w.resources = slices.DeleteFunc(a.w.resources, func(o *resource) bool { return o.ID == r.ID })
		return nil
	})
	return err == nil, err
}
