package cloudscale

import (
	"context"
	"slices"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// tagTalos has the cluster's uid on the listener for the machine API and on its pool. They lack cluster.TagCluster, so that nothing
// takes them for those of the Kubernetes API.
const tagTalos = cluster.TagPrefix + "talos-api"

var _ cloud.TalosForwarder = (*Provider)(nil)

func talosParts[T any](ctx context.Context, e *endpoint, what string, s lister[T], owner cloud.Owner, tags func(T) sdk.TagMap) ([]T, error) {
	all, err := listKey(ctx, e.calls, what, s, plainKey(tagTalos), owner.Cluster.UID)
	return slices.DeleteFunc(all, func(t T) bool { return owner.Cluster.UID == "" || tags(t)[tagTalos] != owner.Cluster.UID }), err
}

func (e *endpoint) talosPools(ctx context.Context, owner cloud.Owner) ([]sdk.LoadBalancerPool, error) {
	return talosParts(ctx, e, "pools", e.sdk.LoadBalancerPools, owner, func(p sdk.LoadBalancerPool) sdk.TagMap { return p.Tags })
}

func (e *endpoint) talosListeners(ctx context.Context, owner cloud.Owner) ([]sdk.LoadBalancerListener, error) {
	return talosParts(ctx, e, "listeners", e.sdk.LoadBalancerListeners, owner, func(l sdk.LoadBalancerListener) sdk.TagMap { return l.Tags })
}

// EnsureTalosListener implements cloud.TalosForwarder. The listener comes last, so that it proves the rest.
func (e *endpoint) EnsureTalosListener(ctx context.Context, req cloud.TalosListenerRequest) error {
	const op = "forward the Talos API"
	if have, err := e.talosListeners(ctx, req.Owner); err != nil || len(have) > 0 {
		return err
	}
	name, tags := req.Owner.Cluster.Name+"-talos", apiTags(map[string]string{tagTalos: req.Owner.Cluster.UID})
	create := httpcall.Request{Op: op, Verb: httpcall.Change} // a second pool is unused, and the API refuses a second listener for a port
	pools, err := e.talosPools(ctx, req.Owner)
	if err != nil {
		return err
	}
	if len(pools) == 0 {
		r := &sdk.LoadBalancerPoolRequest{Name: name, LoadBalancer: cloud.IDOf(req.Have, kindLoadBalancer), Algorithm: "round_robin", Protocol: "tcp"}
		if r.Tags = tags; r.LoadBalancer == "" {
			return fault.New(fault.Internal, op, "the cluster has no load balancer")
		}
		err := e.calls.Call(ctx, create, func(ctx context.Context) error {
			made, err := e.sdk.LoadBalancerPools.Create(ctx, r)
			if err == nil {
				pools = append(pools, *made)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	pool := pools[0].UUID
	have, err := e.members(ctx, pool)
	if err == nil {
		_, err = e.addMembers(ctx, req.SyncMembersRequest, pool, cloud.TalosPort, have)
	}
	if err != nil {
		return err
	}
	r := &sdk.LoadBalancerListenerRequest{Name: name, Pool: pool, Protocol: "tcp", ProtocolPort: cloud.TalosPort, AllowedCIDRs: &req.Allowed}
	r.Tags = tags
	return e.calls.Call(ctx, create, func(ctx context.Context) error {
		_, err := e.sdk.LoadBalancerListeners.Create(ctx, r)
		return err
	})
}

// RemoveTalosListener implements cloud.TalosForwarder. The API deletes members with their pool.
func (e *endpoint) RemoveTalosListener(ctx context.Context, owner cloud.Owner) (bool, error) {
	listeners, err := e.talosListeners(ctx, owner)
	if err != nil {
		return false, err
	}
	if len(listeners) > 0 {
		return false, remove(ctx, e.calls, kindListener, listeners[0].UUID, e.sdk.LoadBalancerListeners.Delete)
	}
	pools, err := e.talosPools(ctx, owner)
	if err != nil || len(pools) == 0 {
		return err == nil, err
	}
	return false, remove(ctx, e.calls, kindPool, pools[0].UUID, e.sdk.LoadBalancerPools.Delete)
}
