package openstack

import (
	"context"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Kinds of resources.
const (
	kindNetwork       = "network"
	kindSubnet        = cloud.KindSubnet
	kindRouter        = "router"
	kindSecurityGroup = "security-group"
	kindServerGroup   = "server-group"
	kindFloatingIP    = "floating-ip"
	kindLoadBalancer  = "load-balancer"
	kindListener      = "listener"
	kindPool          = "pool"
	kindMonitor       = "health-monitor"
)

// Attributes of a load balancer, beside its address.
const attrPort, attrProvider = "port", "provider"

// settings are those of a resource that Ichor corrects.
type settings struct {
	nameServers []string
	// outside says that a router has a gateway.
	outside  bool
	rules    []rule
	listener listener
	// part is set for the resources of Octavia.
	part part
}

type (
	item = inventory.Item[settings]
	kind = inventory.Kind[settings]
	// comparison is the type of kind.Compare, and correction that of kind.Reconcile.
	comparison = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error)
	correction = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error
)

// item converts a resource of Neutron, which can be used as soon as it exists.
func (r record) item() item {
	return item{ID: r.ID, Name: r.Name, State: r.Status, Tags: r.tags(), CreatedAt: r.CreatedAt.Time, Ready: true}
}

func items[T any](all []T, convert func(T) item) []item {
	out := make([]item, len(all))
	for i, v := range all {
		out[i] = convert(v)
	}
	return out
}

// kindOf returns a kind that lists, reads and deletes. Neutron filters descriptions only as a whole, so lists have all of the project.
func kindOf[T interface{ id() string }](c *client, name string, k collection[T], convert func(T) item) kind {
	return kind{
		Name: name,
		List: func(ctx context.Context, _ cloud.Owner) ([]item, error) {
			all, err := k.own(ctx, c)
			return items(all, convert), err
		},
		Get: func(ctx context.Context, id string) (item, error) {
			found, err := k.get(ctx, c, id)
			return convert(found), err
		},
		Remove: func(ctx context.Context, i *item) error { return k.remove(ctx, c, i.ID, "") },
	}
}

// whenDeviating returns a correction that runs only if the kind's comparison finds something.
func whenDeviating(k kind, correct correction) correction {
	return func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		found, err := k.Compare(ctx, req, i)
		if err != nil || len(found) == 0 {
			return err
		}
		return correct(ctx, req, i)
	}
}

// attributeOf returns an attribute of the first resource of a kind, "" if there is none.
func attributeOf(have []cloud.Resource, kind, key string) string {
	for _, r := range have {
		if r.Kind == kind {
			return inventory.Attribute(r, key)
		}
	}
	return ""
}

func tag(key, value string) cluster.Tag { return cluster.Tag{Key: key, Value: value} }
