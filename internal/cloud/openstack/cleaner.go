package openstack

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The cloud controller manager names a load balancer servicePrefix, its --cluster-name, the namespace and the name of the Service, with "_"
// between, and tags it so for each Service that shares it. The descriptions of its floating IPs and security groups end with that cluster name.
const (
	servicePrefix      = "kube_service_"
	serviceAddress     = "Floating IP for Kubernetes external service"
	serviceGroupPrefix = "lb-sg-"
)

// Controllers implements cloud.Cleaner.
func (*Provider) Controllers() cluster.Controllers {
	return cluster.Controllers{VolumeDriver: "cinder.csi.openstack.org", BalancerID: "loadbalancer.openstack.org/load-balancer-id"}
}

// FindBalancers implements cloud.Cleaner. A load balancer is the cluster's if it has the cluster's uid in its name, as those of the built-in
// controller do. One of another controller is so if a listed Service names it and its address is in the subnet that Ichor has created.
func (p *Provider) FindBalancers(ctx context.Context, req cloud.FindBalancersRequest) ([]cluster.ControllerResource, error) {
	ctx = httpcall.WithReadRetries(ctx)
	all, err := balancers.own(ctx, p.client)
	// A controller with the same credentials could make none.
	if withheld(err) && len(req.Confirmed) == 0 && !slices.ContainsFunc(req.Listed, func(b cluster.BalancerObject) bool { return b.ID != "" }) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	own, err := subnets.own(ctx, p.client)
	if err != nil {
		return nil, err
	}
	var found []cluster.ControllerResource
	going := map[string]string{} // the names of load balancers by their ports
	for _, b := range all {
		inside := slices.ContainsFunc(own, func(s subnet) bool { return s.ID == b.Subnet && req.Owner.Has(s.tags()) })
		if r, ok := judgeBalancer(b, req, inside); ok {
			if found = append(found, r); r.Stays == "" {
				going[b.Port] = r.Name
			}
		}
	}
	parts, err := p.serviceParts(ctx, req, going)
	return append(found, parts...), err
}

// judgeBalancer reports whether a load balancer concerns a cluster, and whether it stays. inside says that it is in the cluster's own subnet.
func judgeBalancer(b balancer, req cloud.FindBalancersRequest, inside bool) (cluster.ControllerResource, bool) {
	r := cluster.ControllerResource{Kind: kindLoadBalancer, ID: b.ID, Name: b.Name}
	prefix := servicePrefix + req.Owner.Cluster.UID + "_"
	named, listed := strings.HasPrefix(b.Name, prefix), false
	for _, l := range req.Listed {
		if l.ID == b.ID {
			r.Name, listed = l.Object, true
		}
	}
	switch {
	case tagsIn(b.Tags)[cluster.TagCluster] != "": // the endpoint of a cluster
		return r, false
	case named && slices.ContainsFunc(b.Tags, func(t string) bool { return strings.HasPrefix(t, servicePrefix) && !strings.HasPrefix(t, prefix) }):
		r.Stays = "a Service of another cluster shares it"
	case named, slices.Contains(req.Confirmed, b.ID), listed && inside && strings.HasPrefix(b.Name, servicePrefix):
	case listed:
		r.Stays = "the cloud does not show that this cluster's controller made it"
	case inside:
		r.Stays = "it is in this cluster's subnet, but no listed Service refers to it"
	default:
		return r, false
	}
	return r, true
}

// serviceParts returns what outlives load balancers that go: the floating IPs that the controller has allocated for them, and its security
// groups. An address that leads to none of them may have been kept on purpose.
func (p *Provider) serviceParts(ctx context.Context, req cloud.FindBalancersRequest, going map[string]string) (out []cluster.ControllerResource, _ error) {
	addresses, err := ofRouting(ctx, p.client, floatingIPs)
	if err != nil {
		return nil, err
	}
	for _, f := range addresses {
		r := cluster.ControllerResource{Kind: kindFloatingIP, ID: f.ID, Name: f.Address}
		switch {
		case !strings.HasPrefix(f.Description, serviceAddress):
		case f.Port != "" && going[f.Port] != "", slices.Contains(req.Confirmed, f.ID):
			out = append(out, r)
		case strings.HasSuffix(f.Description, " "+req.Owner.Cluster.UID):
			r.Stays = "it leads to no load balancer that is deleted"
			out = append(out, r)
		}
	}
	groups, err := securityGroups.own(ctx, p.client)
	for _, g := range groups {
		if strings.HasPrefix(g.Name, serviceGroupPrefix) && strings.HasSuffix(g.Description, " in cluster "+req.Owner.Cluster.UID) {
			out = append(out, cluster.ControllerResource{Kind: kindSecurityGroup, ID: g.ID, Name: g.Name})
		}
	}
	return out, err
}

// FindVolumes implements cloud.Cleaner. The CSI driver gives a volume the name of its PersistentVolume.
func (p *Provider) FindVolumes(ctx context.Context, listed []cluster.VolumeObject) (out []cluster.ControllerResource, _ error) {
	ctx = httpcall.WithReadRetries(ctx)
	all, err := volumes.list(ctx, p.client, nil)
	if err != nil {
		return nil, err
	}
	copies, err := snapshots.list(ctx, p.client, nil)
	if err != nil {
		return nil, err
	}
	for _, l := range listed {
		i := slices.IndexFunc(all, func(v volume) bool { return v.ID == l.Handle })
		if i < 0 {
			continue
		}
		r := cloud.ConfirmVolume(l, all[i].Name, len(all[i].Attachments) > 0)
		if r.Stays == "" && slices.ContainsFunc(copies, func(s snapshot) bool { return s.Volume == l.Handle }) {
			r.Stays = "it has snapshots, which prevent its deletion"
		}
		out = append(out, r)
	}
	return out, nil
}

// DeleteMade implements cloud.Cleaner. Cinder refuses a volume that is attached, or is being deleted.
func (p *Provider) DeleteMade(ctx context.Context, _ cloud.Owner, r cluster.ControllerResource) error {
	switch r.Kind {
	case kindLoadBalancer:
		return balancers.remove(ctx, p.client, r.ID, cascade)
	case kindFloatingIP:
		return floatingIPs.remove(ctx, p.client, r.ID, "")
	case kindSecurityGroup:
		return securityGroups.remove(ctx, p.client, r.ID, "")
	case cluster.ResourceKindVolume:
		return volumes.remove(ctx, p.client, r.ID, "")
	}
	return fault.New(fault.Internal, "delete "+r.String(), "controllers make no such resource")
}
