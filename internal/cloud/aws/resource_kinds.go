package aws

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
)

// Kinds of resources.
const (
	kindVPC           = "vpc"
	kindGateway       = "internet-gateway"
	kindRouteTable    = "route-table"
	kindSubnet        = cloud.KindSubnet
	kindSecurityGroup = "security-group"
	kindPlacement     = "placement-group"
	kindTargetGroup   = "target-group"
	kindLoadBalancer  = "load-balancer"
	kindListener      = "listener"
	kindVolume        = "volume"
)

// Attributes of resources.
const (
	attrAddress = inventory.AttrAddress
	attrCIDR    = inventory.AttrCIDR
)

// settings are what only some kinds have, and compare with what their step wants.
type settings struct {
	routes       []types.Route
	associations []types.RouteTableAssociation
	rules        []types.IpPermission
	public       bool     // instances in the subnet get public addresses, or the load balancer has some
	groups       []string // the security groups of a load balancer
	subnets      []string // those of a load balancer
}

type (
	item = inventory.Item[settings]
	kind = inventory.Kind[settings]
)

// createdAt returns when the create of a resource was sent, zero if its tags do not say so.
func createdAt(tags map[string]string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, tags[tagMade])
	if err != nil {
		return time.Time{}
	}
	return at
}

// resourceTags are those of a new resource.
func resourceTags(kind string, req cloud.EnsureResourceRequest) map[string]string {
	tags := identity(req.Owner, req.Step.Name)
	tags[tagKind], tags[tagKey], tags[tagMade] = kind, req.Step.Key, time.Now().UTC().Format(time.RFC3339Nano)
	return tags
}

// deletions say when resources can be deleted. Network interfaces of terminated instances are gone;
// those of a deleted load balancer stay for minutes and keep subnets, group and gateway in use. Route tables
// and gateway follow the subnets, so that only the subnets are tried until then.
var deletions = map[string]*cloud.Deletion{
	kindListener: {WithParent: true}, kindLoadBalancer: {}, kindVolume: {},
	kindTargetGroup: {After: []string{kindLoadBalancer}},
	kindPlacement:   {Machines: true}, kindSecurityGroup: {Machines: true, After: []string{kindLoadBalancer}},
	kindSubnet:     {Machines: true, After: []string{kindLoadBalancer}},
	kindRouteTable: {After: []string{kindSubnet}}, kindGateway: {After: []string{kindSubnet}},
	kindVPC: {After: []string{kindTargetGroup, kindSecurityGroup, kindSubnet, kindRouteTable, kindGateway}},
}

// kindsOf lists all kinds in the order of deletion: each before those that it needs.
func kindsOf(e *endpoint, m *machines, n *network) []kind {
	kinds := []kind{
		e.listeners(), e.loadBalancers(), e.targetGroups(), m.placementGroups(), m.volumes(),
		n.securityGroups(), n.subnets(), n.routeTables(), n.gateways(), n.vpcs(),
	}
	for i := range kinds {
		kinds[i].Deletion = deletions[kinds[i].Name]
	}
	return kinds
}

// ListResources implements cloud.Infrastructure. It needs about twenty reads, which are
// retried one by one; see the package's documentation.
func (p *Provider) ListResources(ctx context.Context, owner cloud.Owner) ([]cloud.Resource, error) {
	return p.Inventory.ListResources(httpcall.WithReadRetries(ctx), owner)
}

// describer lists resources of EC2 by their ids or by filters.
type describer func(ctx context.Context, op string, ids []string, filters []types.Filter) ([]item, error)

// ec2Kind returns a kind of EC2 that can be listed and read. more are filters in addition to
// the cluster's tag.
func ec2Kind(name, within string, describe describer, more ...types.Filter) kind {
	return kind{
		Name: name, Within: within, EventuallyConsistent: true, Zonal: name == kindSubnet,
		List: func(ctx context.Context, o cloud.Owner) ([]item, error) {
			filters := append([]types.Filter{filter("tag:"+tagCluster, o.Cluster.UID)}, more...)
			found, err := describe(ctx, "list "+name+"s", nil, filters)
			return slices.DeleteFunc(found, func(i item) bool { return i.Tags[tagCluster] != o.Cluster.UID }), err
		},
		Get: func(ctx context.Context, id string) (item, error) {
			return itemWithID(name, id, func(op string) ([]item, error) { return describe(ctx, op, []string{id}, nil) })
		},
	}
}

// itemWithID reads one resource by its id.
func itemWithID(kind, id string, read func(op string) ([]item, error)) (item, error) {
	op := "read " + kind
	if !plausibleID(id) {
		return item{}, fault.New(fault.Invalid, op, "%q is not an id of this cloud", id)
	}
	found, err := read(op)
	if err != nil {
		return item{}, err
	}
	if n := slices.IndexFunc(found, func(i item) bool { return i.ID == id }); n >= 0 {
		return found[n], nil
	}
	return item{}, fault.New(fault.NotFound, op, "%s does not exist", id)
}

// toItems converts resources of the SDK.
func toItems[T any](from []T, convert func(*T) item) []item {
	out := make([]item, len(from))
	for n := range from {
		out[n] = convert(&from[n])
		out[n].CreatedAt = createdAt(out[n].Tags)
	}
	return out
}

// seen converts resources of EC2 and records that they exist.
func seen[T any](e *inventory.ExistenceTracker, from []T, convert func(*T) item) []item {
	out := toItems(from, convert)
	for _, i := range out {
		e.Seen(i.ID, i.CreatedAt)
	}
	return out
}

// created converts the answer to a create; it is empty if the answer has no resource.
func created[T any](from *T, convert func(*T) item) item {
	if from == nil {
		return item{}
	}
	i := convert(from)
	i.CreatedAt = createdAt(i.Tags)
	return i
}
