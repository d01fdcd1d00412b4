package world

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Kinds of resources of cloudscale.ch.
const (
	kindNetwork  = "network"
	kindPool     = "pool"
	kindListener = "listener"
)

type item = inventory.Item[struct{}]

type resource struct {
	item
	Kind string
	// members are the ids of the machines to which a load balancer forwards, and allowed the ranges that a listener or a security group admits.
	members, allowed []string
	// ports are those that a security group opens beside the two APIs.
	ports []cloud.OpenPort
	// checked is from when members can be healthy, by their ids.
	checked map[string]time.Time
	talos   *talosListener
	// inGroup says that a load balancer is in the security group of the nodes, and private are its addresses for them.
	inGroup bool
	private []string
}

// existingNetworks are there before all clusters, for specs that name one. The second is of AWS.
var existingNetworks = []*resource{
	{Kind: cloud.KindSubnet, item: item{ID: "sub", Name: "sub", Parent: "net", Ready: true, Attributes: existingRange}},
	{Kind: "vpc", item: item{ID: "vpc", Name: "vpc", Ready: true, Attributes: existingRange}},
	{Kind: cloud.KindSubnet, item: item{ID: "subnet", Name: "subnet", Zone: "eu-central-1a", Parent: "vpc", Ready: true, Attributes: existingRange}},
}

var existingRange = []cluster.Tag{{Key: inventory.AttrCIDR, Value: "10.0.0.0/24"}}

func (a account) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	steps, err := a.vendor.PlanInfrastructure(spec)
	for i, s := range steps { // as on OpenStack, machines do not wait for the parts of a load balancer
		steps[i].Later = a.translates && !slices.Contains([]string{kindNetwork, cloud.KindSubnet}, s.Kind) && s.Key != endpointKey
	}
	return steps, err
}

func (a account) PlacementStep(owner cloud.Owner, zone string, shard int) (cloud.Step, error) {
	return a.vendor.PlacementStep(owner, zone, shard)
}

// newInventory returns the product's handling of resources, with the kinds of its vendor and requests to this cloud.
func (a account) newInventory() *inventory.Inventory[struct{}] {
	v := a.vendor.resources
	out := &inventory.Inventory[struct{}]{
		Cloud: v.Cloud, Tags: v.Tags, PlausibleID: v.PlausibleID, Fits: v.Fits, SendBy: time.Now, Log: slog.New(slog.DiscardHandler),
	}
	for _, like := range v.Kinds {
		requests := resourceKind{a, like.Name, like.Within}
		k := inventory.Kind[struct{}]{
			Name: like.Name, Within: like.Within, Zonal: like.Zonal, Deletion: like.Deletion,
			List: requests.list, Get: requests.get, Create: requests.create, Remove: requests.remove,
		}
		switch k.Name {
		case kindListener:
			k.Reconcile, k.Compare = a.reconcileAllowed, a.compareAllowed
		case kindSecurityGroup:
			k.Reconcile, k.Compare = a.reconcileRules, a.compareRules
		}
		out.Kinds = append(out.Kinds, k)
	}
	return out
}

// resource returns the resource of a cluster with a key, or nil.
func (w *World) resource(uid, key string) *resource {
	return firstOf(w.resources, func(r *resource) bool { return r.Tags[cluster.TagCluster] == uid && r.Tags[cluster.TagKey] == key })
}

// resourceByID returns a resource, or nil.
func (w *World) resourceByID(id string) *resource {
	has := func(r *resource) bool { return r.ID == id }
	return cmp.Or(firstOf(existingNetworks, has), firstOf(w.resources, has))
}

// removeParts deletes the resources whose parents are gone. Parents are older than their parts.
func (w *World) removeParts() {
	for i := 0; i < len(w.resources); {
		if parent := w.resources[i].Parent; parent != "" && w.resourceByID(parent) == nil {
			w.resources = slices.Delete(w.resources, i, i+1)
			continue
		}
		i++
	}
}

// resourceKind has the requests for one kind of resources. within is the kind of their parents.
type resourceKind struct {
	a            account
	name, within string
}

func (k resourceKind) list(ctx context.Context, owner cloud.Owner) (out []item, err error) {
	err = k.a.read(ctx, func() error {
		for _, r := range k.a.w.resources {
			if r.Kind == k.name && r.Tags[cluster.TagCluster] == owner.Cluster.UID {
				out = append(out, r.item)
			}
		}
		return nil
	})
	return out, err
}

// with calls f with a resource that exists, by account.read or account.write.
func (k resourceKind) with(ctx context.Context, by func(context.Context, func() error) error, id string, f func(*resource)) error {
	return by(ctx, func() error {
		r := k.a.w.resourceByID(id)
		if r == nil || r.Kind != k.name {
			return fault.New(fault.NotFound, "find "+k.name+" "+id, "there is none")
		}
		f(r)
		return nil
	})
}

func (k resourceKind) get(ctx context.Context, id string) (out item, err error) {
	err = k.with(ctx, k.a.read, id, func(r *resource) {
		r.Ready = r.Ready || !k.a.w.faults[SlowListener]
		if out = r.item; !r.Ready && k.a.w.faults[FailedListener] {
			k.a.w.faults[FailedListener] = false // its rollback can read it
			out.State = "failed"
		}
	})
	if out.State == "failed" {
		return out, fault.New(fault.Invalid, "create "+k.name, "the cloud has given it up")
	}
	return out, err
}

func (k resourceKind) create(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, _ time.Time) (out item, err error) {
	s, w := req.Step, k.a.w
	op := "create " + s.Title
	out = item{Name: s.Name, Zone: s.Param(inventory.ParamZone), Tags: tags, CreatedAt: time.Now(), Ready: true}
	if k.within != "" {
		if out.Parent, err = req.Need(k.within); err != nil {
			return out, err
		}
	}
	err = k.a.send(ctx, request{op, s.Name, httpcall.Create, cloudtest.CreateResource}, func(cloudtest.Effect) error {
		if out.Parent != "" && w.resourceByID(out.Parent) == nil {
			return fault.New(fault.Invalid, op, "there is no %s %s", k.within, out.Parent)
		}
		n := w.next()
		out.ID, out.Ready = fmt.Sprintf("resource-%d", n), k.name != kindListener || !w.faults[SlowListener]
		switch {
		case s.Key == endpointKey:
			out.Attributes = []cluster.Tag{{Key: inventory.AttrAddress, Value: fmt.Sprintf("198.51.100.%d", 1+n%254)}}
		case k.name == cloud.KindSubnet:
			out.Attributes = []cluster.Tag{{Key: inventory.AttrCIDR, Value: s.Param(inventory.ParamCIDR)}}
		}
		r := &resource{item: out, Kind: k.name, allowed: ranges(s, paramAllowed), ports: s.OpenPorts(), checked: map[string]time.Time{}}
		r.inGroup = s.Key == endpointKey && slices.Contains(s.Needs, nodesKey) && !w.faults[UnfilteredBalancer]
		if r.inGroup && s.Param("scheme") != "internal" {
			r.private = []string{fmt.Sprintf("10.200.31.%d", 1+n%254)}
		}
		w.resources = append(w.resources, r)
		return nil
	})
	return out, err
}

// remove keeps a network while a machine whose deletion has not begun, or a load balancer, uses it.
func (k resourceKind) remove(ctx context.Context, i *item) error {
	w, uid := k.a.w, i.Tags[cluster.TagCluster]
	return k.a.write(ctx, func() error {
		stays := func(m *machine) bool { return m.cluster().UID == uid && m.State != cloud.MachineDeleting }
		switch {
		case k.name != kindNetwork && k.name != cloud.KindSubnet:
		case w.hasBalancer(uid) || w.resource(uid, endpointKey) != nil:
			return fault.New(fault.Conflict, "delete "+k.name, "a load balancer uses it")
		case slices.ContainsFunc(w.existing(), stays):
			return fault.New(fault.Conflict, "delete "+k.name, "a machine uses it")
		}
		w.resources = slices.DeleteFunc(w.resources, func(r *resource) bool { return r.ID == i.ID })
		return nil
	})
}
