package openstack

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var _ cloud.TalosForwarder = (*Provider)(nil)

// talosTag is the tag of the listener for the machine API and of its pool. They lack those of the cluster, so that nothing takes them
// for the parts of the Kubernetes API.
func talosTag(o cloud.Owner) string {
	return plainKey(cluster.TagPrefix+"talos-api") + "=" + o.Cluster.UID
}

// talosParts returns the listeners and the pools for the machine API.
func (e *endpoint) talosParts(ctx context.Context, o cloud.Owner) (front []listener, back []part, err error) {
	tag := talosTag(o)
	if front, err = listeners.list(ctx, e.client, url.Values{"tags": {tag}}); err == nil {
		back, err = pools.list(ctx, e.client, url.Values{"tags": {tag}})
	}
	front = where(front, func(l listener) bool { return slices.Contains(l.Tags, tag) })
	return front, where(back, func(p part) bool { return slices.Contains(p.Tags, tag) }), err
}

// EnsureTalosListener implements cloud.TalosForwarder. Octavia takes one change at a time, and refuses a second listener for a port and a
// second pool for a listener.
func (e *endpoint) EnsureTalosListener(ctx context.Context, req cloud.TalosListenerRequest) error {
	const op = "forward the Talos API"
	lb, name, tags := cloud.IDOf(req.Have, kindLoadBalancer), req.Owner.Cluster.Name+"-talos", []string{talosTag(req.Owner)}
	allowed := sortedSet(rangesV4(req.Allowed))
	switch {
	case lb == "":
		return fault.New(fault.Internal, op, "the cluster has no load balancer")
	case len(allowed) == 0: // it would admit every address
		return fault.New(fault.Invalid, op, "spec.network.adminCIDRs has no IPv4 range, and the load balancer has no other address")
	}
	front, back, err := e.talosParts(ctx, req.Owner)
	switch {
	case err != nil:
	case len(front) == 0:
		_, err = listeners.create(ctx, e.client, name, object{
			"name": name, "tags": tags, "loadbalancer_id": lb, "protocol": "TCP", "protocol_port": cloud.TalosPort, "allowed_cidrs": allowed,
		}, e.calls.SendBy())
	case len(back) == 0:
		_, err = pools.create(ctx, e.client, name, object{
			"name": name, "tags": tags, "listener_id": front[0].ID, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN",
		}, e.calls.SendBy())
	default:
		return e.ensureTalosMembers(ctx, op, back[0].ID, req.SyncMembersRequest)
	}
	if err != nil {
		return err
	}
	return fault.New(fault.NotYet, op, "the load balancer is changing")
}

func (e *endpoint) ensureTalosMembers(ctx context.Context, op, pool string, req cloud.SyncMembersRequest) error {
	if have, err := e.members(ctx, pool); err != nil || len(have) > 0 { // one request sets all
		return err
	}
	subnet, err := e.memberSubnet(ctx, req)
	if err != nil {
		return err
	}
	var all []object
	for _, m := range req.Members {
		all = append(all, object{"name": m.Name, "address": m.Address, "protocol_port": cloud.TalosPort, "subnet_id": subnet})
	}
	return e.change(ctx, op, octavia, http.MethodPut, membersOf(pool).path, object{"members": all})
}

// RemoveTalosListener implements cloud.TalosForwarder. Octavia deletes members with their pool.
func (e *endpoint) RemoveTalosListener(ctx context.Context, o cloud.Owner) (bool, error) {
	switch front, back, err := e.talosParts(ctx, o); {
	case err != nil:
		return false, err
	case len(front) > 0:
		return false, listeners.remove(ctx, e.client, front[0].ID, "")
	case len(back) > 0:
		return false, pools.remove(ctx, e.client, back[0].ID, "")
	}
	return true, nil
}
