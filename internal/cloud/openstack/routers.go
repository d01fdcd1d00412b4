package openstack

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

var routers = collection[router]{of: neutron, what: "router", path: "routers", one: "router", many: "routers"}

type router struct {
	record
	Gateway struct {
		Network string    `json:"network_id"`
		Fixed   []fixedIP `json:"external_fixed_ips"`
	} `json:"external_gateway_info"`
}

// isInterface reports whether a port connects a router to a subnet, be it a plain, a distributed or a highly available one.
func (p port) isInterface() bool {
	return strings.HasPrefix(p.Owner, "network:router_interface") || p.Owner == "network:ha_router_replicated_interface"
}

func (p port) isIn(subnet string) bool {
	return slices.ContainsFunc(p.Fixed, func(f fixedIP) bool { return f.Subnet == subnet })
}

// interfaces returns those of routers whose field has a value.
func (c *client) interfaces(ctx context.Context, field, value string) ([]port, error) {
	all, err := ports.list(ctx, c, url.Values{field: {value}})
	return where(all, port.isInterface), err
}

// routersOf returns the routers of a network that the project can see.
func (c *client) routersOf(ctx context.Context, network string) (out []router, _ error) {
	all, err := c.interfaces(ctx, "network_id", network)
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		r, err := routers.get(ctx, c, p.Device)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		if err == nil {
			out = append(out, r)
		}
	}
	return out, nil
}

// routing manages the router of a cluster.
type routing struct{ *client }

// routers connect the cluster's subnet to the public network. The interface is one of their settings.
func (c routing) routers() kind {
	convert := func(r router) item {
		it := r.item()
		it.Detail.outside = r.Gateway.Network != ""
		return it
	}
	k := kindOf(c.client, kindRouter, routers, convert)
	k.Deletion = &cloud.Deletion{Machines: true, After: []string{kindFloatingIP}}
	k.List = func(ctx context.Context, _ cloud.Owner) ([]item, error) {
		all, err := ofRouting(ctx, c.client, routers)
		return items(all, convert), err
	}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		public, err := c.publicNetwork(ctx, req.Step.Param(paramPublic))
		if err != nil {
			return item{}, err
		}
		made, err := routers.create(ctx, c.client, req.Step.Name,
			object{"name": req.Step.Name, "description": sentence(tags), "external_gateway_info": object{"network_id": public.ID}}, sendBy)
		return convert(made), err
	}
	k.Compare = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) (out []cloud.Deviation, _ error) {
		if !i.Detail.outside {
			out = append(out, cloud.Deviation{Text: "has no gateway in the public network"})
		}
		missing, err := c.unrouted(ctx, req, i)
		if missing != "" {
			out = append(out, cloud.Deviation{Text: "is not connected to the cluster's subnet"})
		}
		return out, err
	}
	k.Reconcile = c.connectRouter
	k.Remove = c.removeRouter
	return k
}

// unrouted returns the id of the cluster's subnet if a router has no interface there.
func (c routing) unrouted(ctx context.Context, req cloud.EnsureResourceRequest, i *item) (string, error) {
	subnet := cloud.IDOf(req.Have, kindSubnet)
	if i.Fresh {
		return subnet, nil
	}
	have, err := c.interfaces(ctx, "device_id", i.ID)
	if err != nil || slices.ContainsFunc(have, func(p port) bool { return p.isIn(subnet) }) {
		return "", err
	}
	return subnet, nil
}

func (c routing) connectRouter(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	if !i.Detail.outside {
		public, err := c.publicNetwork(ctx, req.Step.Param(paramPublic))
		if err == nil {
			err = routers.update(ctx, c.client, i.ID, object{"external_gateway_info": object{"network_id": public.ID}})
		}
		if err != nil {
			return err
		}
	}
	subnet, err := c.unrouted(ctx, req, i)
	if subnet == "" {
		return err
	}
	err = c.change(ctx, "connect router "+i.Name, neutron, http.MethodPut, "routers/"+i.ID+"/add_router_interface", object{"subnet_id": subnet})
	if i.Fresh = false; fault.Is(err, fault.Invalid) { // also the answer if an earlier request has arrived meanwhile
		if still, unread := c.unrouted(ctx, req, i); still == "" {
			return unread
		}
	}
	return err
}

// removeRouter takes a router from its subnets, without which Neutron refuses its deletion.
func (c routing) removeRouter(ctx context.Context, i *item) error {
	have, err := c.interfaces(ctx, "device_id", i.ID)
	for _, p := range have {
		refused := c.change(ctx, "disconnect router "+i.Name, neutron, http.MethodPut, "routers/"+i.ID+"/remove_router_interface", object{"port_id": p.ID})
		if !fault.Is(refused, fault.NotFound) {
			err = cmp.Or(err, refused)
		}
	}
	if err != nil {
		return err
	}
	return routers.remove(ctx, c.client, i.ID, "")
}
