package cloudscale

import (
	"context"
	"slices"
	"strings"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Kinds of resources.
const (
	kindLoadBalancer = "load-balancer"
	kindPool         = "pool"
	kindListener     = "listener"
	kindMonitor      = "health-monitor"
	kindServerGroup  = "server-group"
	kindFloatingIP   = "floating-ip"
	kindVolume       = "volume"
	kindSubnet       = cloud.KindSubnet
	kindNetwork      = "network"
)

// Attributes of resources.
const (
	attrAddress = inventory.AttrAddress
	attrCIDR    = inventory.AttrCIDR
)

type (
	item = inventory.Item[struct{}]
	kind = inventory.Kind[struct{}]
)

// newKind returns a kind for one of the SDK's services.
func newKind[T, C any](a *account, name, within string, s service[T, C], view func(*T) item,
	build func(cloud.EnsureResourceRequest, *sdk.TagMap) (*C, error),
) kind {
	c, k := a.calls, kind{Name: name, Within: within, Deletion: deletions[name]}
	k.List = func(ctx context.Context, o cloud.Owner) ([]item, error) {
		all, err := listTagged(ctx, a, name+"s", s, cluster.TagCluster, o.Cluster.UID)
		if err != nil {
			return nil, err
		}
		out := make([]item, len(all))
		for i := range all {
			out[i] = view(&all[i])
		}
		return out, nil
	}
	k.Get = func(ctx context.Context, id string) (item, error) {
		t, err := get(ctx, c, name, s, id)
		if err != nil {
			return item{}, err
		}
		return view(t), nil
	}
	k.Remove = func(ctx context.Context, i *item) error { return remove(ctx, c, name, i.ID, s.Delete) }
	if build != nil {
		k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
			body, err := build(req, apiTags(tags))
			if err != nil {
				return item{}, err
			}
			var t *T
			err = c.Call(ctx, httpcall.Request{Op: "create " + req.Step.Title, Verb: httpcall.Create, SendBy: sendBy},
				func(ctx context.Context) (err error) {
					t, err = s.Create(ctx, body)
					return err
				})
			if err != nil {
				return item{}, err
			}
			return view(fromAPI(t)), nil
		}
	}
	return k
}

// deletions say when resources can be deleted. The API deletes the parts of a load balancer and the
// subnets of a network together with these, and a network or server group as soon as it has accepted
// the deletion of the servers there. (The vendor's provider for Cluster API does not wait, either.)
var deletions = map[string]*cloud.Deletion{
	kindFloatingIP: {}, kindLoadBalancer: {}, kindServerGroup: {},
	kindMonitor: {WithParent: true}, kindListener: {WithParent: true}, kindPool: {WithParent: true}, kindSubnet: {WithParent: true},
	kindNetwork: {After: []string{kindLoadBalancer}},
	kindVolume:  {Machines: true}, // it may be attached to one
}

// kindsOf lists all kinds in the order of deletion: each before those that it needs.
func kindsOf(e *endpoint) []kind {
	c := e.sdk
	listeners := newKind(e.account, kindListener, kindPool, c.LoadBalancerListeners, func(l *sdk.LoadBalancerListener) item {
		it := item{ID: l.UUID, Name: l.Name, Tags: l.Tags, CreatedAt: l.CreatedAt, Ready: true}
		if it.Parent = "no pool"; l.Pool != nil {
			it.Parent = l.Pool.UUID
		}
		return it
	}, listenerRequest)
	create := listeners.Create
	listeners.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		allowed, err := e.allowed(ctx, req.Step)
		if err != nil {
			return item{}, err
		}
		req.Step.Params = []cluster.Tag{tag(paramAllowed, strings.Join(allowed, ","))}
		return create(ctx, req, tags, sendBy)
	}
	listeners.Reconcile, listeners.Compare = e.reconcileAllowed, e.compareAllowed
	return []kind{
		newKind(e.account, kindFloatingIP, "", c.FloatingIPs, floatingIP, nil),
		newKind(e.account, kindLoadBalancer, "", c.LoadBalancers, loadBalancer, loadBalancerRequest),
		newKind(e.account, kindMonitor, kindPool, c.LoadBalancerHealthMonitors, func(m *sdk.LoadBalancerHealthMonitor) item {
			return item{ID: m.UUID, Name: m.Type, Parent: m.Pool.UUID, Tags: m.Tags, CreatedAt: m.CreatedAt, Ready: true}
		}, monitorRequest),
		listeners,
		newKind(e.account, kindPool, kindLoadBalancer, c.LoadBalancerPools, func(p *sdk.LoadBalancerPool) item {
			return item{ID: p.UUID, Name: p.Name, Parent: p.LoadBalancer.UUID, Tags: p.Tags, CreatedAt: p.CreatedAt, Ready: true}
		}, poolRequest),
		newKind(e.account, kindVolume, "", c.Volumes, func(v *sdk.Volume) item {
			return item{ID: v.UUID, Name: v.Name, Zone: v.Zone.Slug, Tags: v.Tags, CreatedAt: v.CreatedAt, Ready: true}
		}, noRequest[sdk.VolumeCreateRequest]()),
		newKind(e.account, kindServerGroup, "", c.ServerGroups, func(g *sdk.ServerGroup) item {
			return item{ID: g.UUID, Name: g.Name, Zone: g.Zone.Slug, Tags: g.Tags, Ready: true}
		}, serverGroupRequest),
		newKind(e.account, kindSubnet, kindNetwork, c.Subnets, func(s *sdk.Subnet) item {
			return item{
				ID: s.UUID, Name: s.CIDR, Parent: s.Network.UUID, Tags: s.Tags, Ready: true,
				Attributes: []cluster.Tag{{Key: attrCIDR, Value: s.CIDR}}, Machine: rangeParam(s.CIDR),
			}
		}, subnetRequest),
		newKind(e.account, kindNetwork, "", c.Networks, func(n *sdk.Network) item {
			return item{ID: n.UUID, Name: n.Name, Zone: n.Zone.Slug, Tags: n.Tags, CreatedAt: n.CreatedAt, Ready: true}
		}, networkRequest),
	}
}

// noRequest is for kinds that Ichor only deletes.
func noRequest[C any]() func(cloud.EnsureResourceRequest, *sdk.TagMap) (*C, error) { return nil }

// loadBalancer is ready when its status is no longer "changing". "error" and "degraded" only mean
// that members are not healthy, as before bootstrap.
func loadBalancer(l *sdk.LoadBalancer) item {
	it := item{
		ID: l.UUID, Name: l.Name, Zone: l.Zone.Slug, Tags: l.Tags, CreatedAt: l.CreatedAt, State: l.Status,
		Ready: l.Status != "changing" && len(l.VIPAddresses) > 0,
	}
	vips := slices.Clone(l.VIPAddresses)
	slices.SortStableFunc(vips, func(a, b sdk.VIPAddress) int { return a.Version - b.Version })
	if len(vips) > 0 {
		it.Attributes = []cluster.Tag{{Key: attrAddress, Value: vips[0].Address}}
	}
	return it
}

// floatingIP has its address as id; the API has no other.
func floatingIP(f *sdk.FloatingIP) item {
	return item{ID: f.IP(), Name: f.Network, Tags: f.Tags, CreatedAt: f.CreatedAt, Ready: true}
}
