package nimbus

import (
	"context"
	"net/http"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const balancers = "/v1/balancers"

const (
	kindNetwork  = cloud.KindSubnet // machines are attached to it
	kindBalancer = "load-balancer"
)

// kinds are the paths of each kind, in the order of deletion: each before those that it needs.
var kinds = []struct{ name, path string }{{kindBalancer, balancers}, {kindNetwork, "/v1/networks"}}

func pathOf(kind string) (string, error) {
	for _, k := range kinds {
		if k.name == kind {
			return k.path, nil
		}
	}
	return "", fault.New(fault.Internal, "find resource kind", "Nimbus has no kind %q", kind)
}

// Parameters of steps, and the attribute with the address of an endpoint.
const (
	paramCIDR, paramExisting, paramZone = "cidr", "existing", "zone"
	attrAddress                         = "address"
)

// PlanInfrastructure implements cloud.Infrastructure: a network unless the spec has an existing
// one, and a load balancer unless the spec has an endpoint. Each step is one create.
func (p *Provider) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	zone := cluster.Tag{Key: paramZone, Value: spec.Zone}
	network := step(spec.Owner, kindNetwork, "network", cluster.Tag{Key: paramCIDR, Value: spec.CIDR}, zone)
	if e := spec.Existing; e != nil {
		network.Params = []cluster.Tag{{Key: paramCIDR, Value: e.CIDR}, {Key: paramExisting, Value: e.Subnet}, zone}
	}
	if spec.LoadBalancer == nil {
		return []cloud.Step{network}, nil
	}
	return []cloud.Step{network, step(spec.Owner, kindBalancer, "api", zone)}, nil
}

// step returns the step for a resource. Its name contains the cluster's uid, because names of
// clusters are reused and names of resources are unique.
func step(o cloud.Owner, kind, key string, params ...cluster.Tag) cloud.Step {
	name := o.Cluster.Name + "-" + key + "-" + cloud.Fingerprint(o.Cluster.UID)
	return cloud.Step{Kind: kind, Key: key, Name: name, Title: kind + " " + name, Params: params}
}

// PlacementStep implements cloud.Infrastructure. It is not called, because Capabilities.SpreadLimit
// is 0.
func (p *Provider) PlacementStep(cloud.Owner, string, int) (cloud.Step, error) {
	return cloud.Step{}, fault.New(fault.Internal, "plan placement", "Nimbus has no placement groups")
}

// EnsureResource implements cloud.Infrastructure, as EnsureMachine does for machines.
func (p *Provider) EnsureResource(ctx context.Context, req cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	sendBy := p.calls.SendBy()
	s, op := req.Step, "create "+req.Step.Title
	path, err := pathOf(s.Kind)
	if err != nil {
		return cloud.ResourceResult{}, err
	}
	if id := s.Param(paramExisting); id != "" {
		return p.existing(ctx, path, id, req)
	}
	labels := req.Owner.Tags()
	labels[cluster.TagKind], labels[cluster.TagKey] = s.Kind, s.Key
	found, err := p.list(ctx, path, "name", s.Name)
	switch {
	case err != nil:
		return cloud.ResourceResult{}, err
	case len(found) > 0 && cloud.MissingTags(labels, found[0].Labels) != "":
		return cloud.ResourceResult{}, fault.New(fault.Conflict, op, "the name belongs to %s: %s", found[0].ID, cloud.MissingTags(labels, found[0].Labels))
	case len(found) > 0 && found[0].State == "deleting":
		return cloud.ResourceResult{}, fault.New(fault.Conflict, op, "%s is being deleted", found[0].ID)
	case len(found) > 0:
		return cloud.ResourceResult{Resource: resource(s.Kind, found[0])}, nil
	case !req.Create:
		return cloud.ResourceResult{}, nil
	}
	in := object{Name: s.Name, Zone: s.Param(paramZone), Labels: labels, CIDR: s.Param(paramCIDR)}
	if s.Kind == kindBalancer {
		if in.Network, err = req.Need(kindNetwork); err != nil {
			return cloud.ResourceResult{}, err
		}
	}
	var made object
	if err := p.do(ctx, httpcall.Request{Op: op, Verb: httpcall.Create, SendBy: sendBy}, http.MethodPost, path, in, &made); err != nil {
		return cloud.ResourceResult{}, err
	}
	return cloud.ResourceResult{Resource: resource(s.Kind, made), Created: true}, nil
}

// existing checks an existing network of the user. It is never deleted.
func (p *Provider) existing(ctx context.Context, path, id string, req cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	s := req.Step
	o, err := p.get(ctx, path, id)
	if fault.Is(err, fault.NotFound) || err == nil && o.CIDR != s.Param(paramCIDR) {
		err = fault.New(fault.Invalid, "find "+s.Title, "the account has no network %s with the range %s", id, s.Param(paramCIDR))
	}
	if err != nil {
		return cloud.ResourceResult{}, err
	}
	r := resource(s.Kind, o)
	r.Key, r.Cluster, r.Foreign = s.Key, req.Owner.Cluster.UID, true
	return cloud.ResourceResult{Resource: r}, nil
}

func resource(kind string, o object) *cloud.Resource {
	r := &cloud.Resource{
		Kind: kind, Key: o.Labels[cluster.TagKey], Cluster: o.Labels[cluster.TagCluster],
		Name: o.Name, ID: o.ID, State: o.State, Ready: o.State == "ready",
	}
	if o.Address != "" {
		r.Attributes = []cluster.Tag{{Key: attrAddress, Value: o.Address}}
	}
	return r
}

// GetResource implements cloud.Infrastructure.
func (p *Provider) GetResource(ctx context.Context, r cloud.Resource) (cloud.Resource, error) {
	path, err := pathOf(r.Kind)
	if err != nil {
		return r, err
	}
	o, err := p.get(ctx, path, r.ID)
	if err != nil {
		return r, err
	}
	now := resource(r.Kind, o)
	now.Key, now.Cluster, now.Foreign = r.Key, r.Cluster, r.Foreign
	return *now, nil
}

// ListResources implements cloud.Infrastructure.
func (p *Provider) ListResources(ctx context.Context, owner cloud.Owner) ([]cloud.Resource, error) {
	out := []cloud.Resource{}
	for _, k := range kinds {
		found, err := p.list(ctx, k.path, "label", cluster.TagCluster+"="+owner.Cluster.UID)
		if err != nil {
			return nil, err
		}
		for _, o := range found {
			if owner.Has(o.Labels) {
				out = append(out, *resource(k.name, o))
			}
		}
	}
	return out, nil
}

// DeleteResource implements cloud.Infrastructure. The error is Unsafe for an existing resource of
// the user, and for one with other labels.
func (p *Provider) DeleteResource(ctx context.Context, r cloud.Resource) (bool, error) {
	op := "delete " + r.Kind
	path, err := pathOf(r.Kind)
	if err != nil {
		return false, err
	}
	switch o, err := p.get(ctx, path, r.ID); {
	case fault.Is(err, fault.NotFound):
		return true, nil
	case err != nil:
		return false, err
	case !r.Named(o.Labels):
		return false, fault.New(fault.Unsafe, op, "%s is not ours: it does not carry the labels of %q", r.ID, r.Key)
	}
	return false, p.remove(ctx, path, r.ID)
}
