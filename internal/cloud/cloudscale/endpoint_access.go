package cloudscale

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// maxListenerTries is the number of attempts to change a listener while other clients change it,
// too.
const maxListenerTries = 5

// endpoint keeps the members of load balancers and the ranges that may connect to them. It owns the
// queues of changes to these ranges.
type endpoint struct {
	*account
	listeners listenerQueues
}

// admit allows machines to connect to the cluster's endpoint. Nodes connect to the load balancer's
// public address from their own public addresses, which no range of the spec contains. A machine in
// an allowed range needs no change.
func (e *endpoint) admit(ctx context.Context, owner cloud.Owner, addresses ...string) error {
	nodes := parseAll(addresses...)
	if len(nodes) == 0 {
		return nil
	}
	return e.changeAccess(ctx, owner, "admit nodes to the endpoint", &nodeAccess{nodes: nodes, allow: true, done: make(chan struct{})})
}

// admitAll allows all machines of the cluster. Some may be older than the listener, and another
// process may have overwritten the list.
func (e *endpoint) admitAll(ctx context.Context, owner cloud.Owner) error {
	machines, err := e.ListMachines(ctx, cloud.Owner{Cluster: owner.Cluster})
	if err != nil {
		return err
	}
	var addresses []string
	for _, m := range machines {
		addresses = append(addresses, m.Public)
	}
	return e.admit(ctx, owner, addresses...)
}

// expel removes the address of a machine that admit added.
func (e *endpoint) expel(ctx context.Context, owner cloud.Owner, address string) error {
	nodes := parseAll(address)
	if len(nodes) == 0 {
		return nil // nothing was admitted
	}
	return e.changeAccess(ctx, owner, "expel "+address+" from the endpoint", &nodeAccess{nodes: nodes, done: make(chan struct{})})
}

// parseAll returns those of the texts that are addresses.
func parseAll(texts ...string) []netip.Addr {
	var out []netip.Addr
	for _, text := range texts {
		if addr, err := netip.ParseAddr(text); err == nil {
			out = append(out, addr)
		}
	}
	return out
}

// changeAccess makes a change for nodes, together with all others that wait: at a thousand machines, one read
// of the listener for each would use a third of the account's request rate.
func (e *endpoint) changeAccess(ctx context.Context, owner cloud.Owner, op string, c *nodeAccess) error {
	q := e.listeners.queue(owner.Cluster.UID)
	q.add(c)
	defer q.remove(c)
	entered, err := q.enter(ctx, c.done)
	if err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	if !entered {
		return nil
	}
	defer q.leave()
	for range maxListenerTries {
		// Of a change that was requested after the read began, the read shows nothing.
		before := q.all()
		if !slices.Contains(before, c) {
			return nil // it was made while this caller entered
		}
		l, err := e.listener(ctx, owner)
		if err != nil {
			return err
		}
		if l == nil || len(l.AllowedCIDRs) == 0 {
			q.settle(before, func(*nodeAccess) bool { return true })
			return nil
		}
		want := withAccess(l.AllowedCIDRs, q.all())
		has, wanted := parseRanges(l.AllowedCIDRs), parseRanges(want)
		q.settle(before, func(c *nodeAccess) bool {
			return !slices.ContainsFunc(c.nodes, func(a netip.Addr) bool { return has.single[a] != wanted.single[a] })
		})
		if !slices.Contains(q.all(), c) {
			return nil
		}
		if gone, err := e.setAllowed(ctx, op, l, want); gone || err != nil {
			return err
		}
	}
	return fault.New(fault.Conflict, op, "another client keeps changing the listener's ranges")
}

// withAccess returns ranges with some changes for nodes. An address that one node had and another one has got
// stays.
func withAccess(have []string, changes []*nodeAccess) []string {
	admitted, expelled := map[netip.Addr]bool{}, map[string]bool{}
	for _, c := range changes {
		for _, a := range c.nodes {
			if c.allow {
				admitted[a] = true
			}
		}
	}
	for _, c := range changes {
		for _, a := range c.nodes {
			if !admitted[a] {
				expelled[single(a)] = true
			}
		}
	}
	out := slices.DeleteFunc(slices.Clone(have), func(r string) bool { return expelled[r] })
	allowed := parseRanges(out)
	for _, a := range slices.SortedFunc(maps.Keys(admitted), netip.Addr.Compare) {
		if !allowed.contain(a) {
			out = append(out, single(a))
		}
	}
	if len(out) == 0 {
		return have // an empty list would allow any address
	}
	return out
}

// single is the range that has one address.
func single(a netip.Addr) string { return netip.PrefixFrom(a, a.BitLen()).String() }

// changeAllowed edits the ranges of the cluster's listener until a read returns the wanted ones. It
// does nothing if the cluster has no listener, or one that allows any address.
func (e *endpoint) changeAllowed(ctx context.Context, owner cloud.Owner, op string, edit func([]string) []string) error {
	q := e.listeners.queue(owner.Cluster.UID)
	if _, err := q.enter(ctx, nil); err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	defer q.leave()
	for range maxListenerTries {
		l, err := e.listener(ctx, owner)
		if err != nil || l == nil || len(l.AllowedCIDRs) == 0 {
			return err
		}
		want := edit(l.AllowedCIDRs)
		if slices.Equal(want, l.AllowedCIDRs) {
			return nil
		}
		if gone, err := e.setAllowed(ctx, op, l, want); gone || err != nil {
			return err
		}
	}
	return fault.New(fault.Conflict, op, "another client keeps changing the listener's ranges")
}

// setAllowed replaces the ranges of a listener. gone says that the endpoint is being deleted.
func (e *endpoint) setAllowed(ctx context.Context, op string, l *sdk.LoadBalancerListener, ranges []string) (gone bool, err error) {
	err = e.calls.Call(ctx, httpcall.Request{Op: op, Verb: httpcall.Change}, func(ctx context.Context) error {
		return e.sdk.LoadBalancerListeners.Update(ctx, l.UUID, &sdk.LoadBalancerListenerRequest{AllowedCIDRs: &ranges})
	})
	if fault.Is(err, fault.NotFound) {
		return true, nil
	}
	return false, err
}

// listener returns the cluster's listener, or nil.
func (e *endpoint) listener(ctx context.Context, owner cloud.Owner) (*sdk.LoadBalancerListener, error) {
	found, err := listTagged(ctx, e.account, "listeners", e.sdk.LoadBalancerListeners, cluster.TagCluster, owner.Cluster.UID)
	for i, l := range found {
		if l.Tags[cluster.TagCluster] == owner.Cluster.UID && l.Tags[cluster.TagKind] == kindListener {
			return &found[i], nil
		}
	}
	return nil, err
}
