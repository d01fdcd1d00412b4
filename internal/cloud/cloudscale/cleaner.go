package cloudscale

import (
	"context"
	"slices"
	"strings"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// servicePrefix and the uid of a Service are the name of its load balancer, unless the Service has another one for it. The vendor's
// cloud controller manager sets no tags.
const servicePrefix = "k8s-service-"

// Controllers implements cloud.Cleaner.
func (*Provider) Controllers() cluster.Controllers {
	return cluster.Controllers{VolumeDriver: "csi.cloudscale.ch", BalancerID: "k8s.cloudscale.ch/loadbalancer-uuid"}
}

// FindBalancers implements cloud.Cleaner. A load balancer is the cluster's if it is named after the uid of a listed Service. One that
// a Service names by its id is so if it forwards to the cluster's nodes and nothing else. The controller's kind of name counts as that
// id does, but not in an existing network: there the nodes may have got the addresses of another cluster's lost machines.
func (p *Provider) FindBalancers(ctx context.Context, req cloud.FindBalancersRequest) ([]cluster.ControllerResource, error) {
	ctx = httpcall.WithReadRetries(ctx)
	all, err := listAll(ctx, p.calls, "load balancers", p.sdk.LoadBalancers)
	if err != nil {
		return nil, err
	}
	var out []cluster.ControllerResource
	var nodes *nodeAddresses
	for _, b := range all {
		if b.Tags[cluster.TagCluster] != "" { // the endpoint of a cluster
			continue
		}
		r, listed, named := listedBalancer(b, req.Listed)
		if named || slices.Contains(req.Confirmed, b.UUID) {
			out = append(out, r)
			continue
		}
		if nodes == nil {
			if nodes, err = p.nodeAddresses(ctx, req.Owner); err != nil {
				return nil, err
			}
		}
		ours, others, err := p.countMembers(ctx, b.UUID, nodes)
		switch {
		case err != nil:
			return nil, err
		case ours == 0 && !listed:
			continue
		case ours == 0 || others > 0:
			r.Stays = "the cloud does not show that it forwards only to this cluster's nodes"
		case !listed && (req.Existing != nil || !strings.HasPrefix(b.Name, servicePrefix)):
			r.Stays = "it forwards to this cluster's nodes, but no listed Service refers to it"
		}
		out = append(out, r)
	}
	return out, nil
}

// listedBalancer reports whether a listed Service has a load balancer, and whether that is named after it.
func listedBalancer(b sdk.LoadBalancer, all []cluster.BalancerObject) (r cluster.ControllerResource, listed, named bool) {
	r = cluster.ControllerResource{Kind: kindLoadBalancer, ID: b.UUID, Name: b.Name}
	for _, l := range all {
		if l.UID != "" && b.Name == servicePrefix+l.UID {
			r.Name = l.Object
			return r, true, true
		}
		if l.ID == b.UUID {
			r.Name, listed = l.Object, true
		}
	}
	return r, listed, false
}

// nodeAddresses tells the members that are nodes of a cluster from others. Private addresses repeat, so they count with their subnet.
type nodeAddresses struct {
	servers map[subnetAddress]bool
	// alone are the subnets that Ichor has created for the cluster and that have no other server. Their members are the cluster's
	// also when its machines are gone.
	alone map[string]bool
	pools []sdk.LoadBalancerPool
}

type subnetAddress struct{ subnet, address string }

func (p *Provider) nodeAddresses(ctx context.Context, owner cloud.Owner) (*nodeAddresses, error) {
	out := &nodeAddresses{servers: map[subnetAddress]bool{}, alone: map[string]bool{}}
	subnets, err := listTagged(ctx, p.account, "subnets", p.sdk.Subnets, cluster.TagCluster, owner.Cluster.UID)
	if err != nil {
		return nil, err
	}
	for _, s := range subnets {
		out.alone[s.UUID] = owner.Has(s.Tags)
	}
	servers, err := listAll(ctx, p.calls, "servers", p.sdk.Servers)
	if err != nil {
		return nil, err
	}
	for _, s := range servers {
		for _, i := range s.Interfaces {
			for _, a := range i.Addresses {
				out.servers[subnetAddress{a.Subnet.UUID, a.Address}] = owner.Has(s.Tags)
				out.alone[a.Subnet.UUID] = out.alone[a.Subnet.UUID] && owner.Has(s.Tags)
			}
		}
	}
	out.pools, err = listAll(ctx, p.calls, "pools", p.sdk.LoadBalancerPools)
	return out, err
}

// countMembers counts the members of a load balancer that are nodes of the cluster, and the others.
func (p *Provider) countMembers(ctx context.Context, balancer string, nodes *nodeAddresses) (ours, others int, err error) {
	for _, pool := range nodes.pools {
		if pool.LoadBalancer.UUID != balancer {
			continue
		}
		members, err := p.members(ctx, pool.UUID)
		if err != nil && !fault.Is(err, fault.NotFound) { // deleted since
			return 0, 0, err
		}
		for _, m := range members {
			if nodes.alone[m.Subnet.UUID] || nodes.servers[subnetAddress{m.Subnet.UUID, m.Address}] {
				ours++
			} else {
				others++
			}
		}
	}
	return ours, others, nil
}

// FindVolumes implements cloud.Cleaner. The CSI driver gives a volume the name of its PersistentVolume.
func (p *Provider) FindVolumes(ctx context.Context, listed []cluster.VolumeObject) ([]cluster.ControllerResource, error) {
	ctx = httpcall.WithReadRetries(ctx)
	all, err := listAll(ctx, p.calls, "volumes", p.sdk.Volumes)
	if err != nil {
		return nil, err
	}
	snapshots, err := listAll(ctx, p.calls, "volume snapshots", p.sdk.VolumeSnapshots)
	if err != nil {
		return nil, err
	}
	var out []cluster.ControllerResource
	for _, l := range listed {
		i := slices.IndexFunc(all, func(v sdk.Volume) bool { return v.UUID == l.Handle })
		if i < 0 {
			continue
		}
		r := cloud.ConfirmVolume(l, all[i].Name, isAttached(&all[i]))
		if r.Stays == "" && slices.ContainsFunc(snapshots, func(s sdk.VolumeSnapshot) bool { return s.SourceVolume.UUID == l.Handle }) {
			r.Stays = "it has snapshots, which prevent its deletion"
		}
		out = append(out, r)
	}
	return out, nil
}

// isAttached is true also if the answer does not say.
func isAttached(v *sdk.Volume) bool { return v.ServerUUIDs == nil || len(*v.ServerUUIDs) > 0 }

// DeleteMade implements cloud.Cleaner. A volume is read again, since the API may delete one that is attached.
func (p *Provider) DeleteMade(ctx context.Context, _ cloud.Owner, r cluster.ControllerResource) error {
	if r.Kind == kindLoadBalancer {
		return remove(ctx, p.calls, r.String(), r.ID, p.sdk.LoadBalancers.Delete)
	}
	switch v, err := get(ctx, p.calls, r.String(), p.sdk.Volumes, r.ID); {
	case fault.Is(err, fault.NotFound):
		return nil
	case err != nil:
		return err
	case isAttached(v):
		return fault.New(fault.Conflict, "delete "+r.String(), "it is attached to a machine")
	}
	return remove(ctx, p.calls, r.String(), r.ID, p.sdk.Volumes.Delete)
}

// listAll lists all resources of a kind in the project.
func listAll[T any](ctx context.Context, c *httpcall.Caller, what string, s lister[T]) (out []T, err error) {
	err = c.Call(ctx, httpcall.Request{Op: "list " + what}, func(ctx context.Context) (err error) {
		out, err = s.List(ctx)
		return err
	})
	for i := range out {
		fromAPI(&out[i])
	}
	return out, err
}
