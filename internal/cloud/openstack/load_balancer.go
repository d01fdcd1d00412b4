package openstack

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	balancers = collection[balancer]{of: octavia, what: "load balancer", path: "lbaas/loadbalancers", one: "loadbalancer", many: "loadbalancers"}
	pools     = collection[part]{of: octavia, what: "pool", path: "lbaas/pools", one: "pool", many: "pools"}
	monitors  = collection[part]{of: octavia, what: "health monitor", path: "lbaas/healthmonitors", one: "healthmonitor", many: "healthmonitors"}

	balancerFlavors = collection[record]{of: octavia, what: "load balancer flavor", path: "lbaas/flavors", many: "flavors"}
)

// endpoint is the load balancer of the Kubernetes API.
type endpoint struct{ *client }

// part has the fields of all resources of Octavia.
type part struct {
	record
	Tags      []string `json:"tags"`
	State     string   `json:"provisioning_status"`
	Enabled   bool     `json:"admin_state_up"`
	Balancers []record `json:"loadbalancers"`
	Listeners []record `json:"listeners"`
	Pools     []record `json:"pools"`
}

type balancer struct {
	part
	Provider string `json:"provider"`
	Address  string `json:"vip_address"`
	Port     string `json:"vip_port_id"`
	Subnet   string `json:"vip_subnet_id"`
}

const (
	stateActive, stateError = "ACTIVE", "ERROR"
	// providerOVN balances within the virtual network. It has one algorithm and no filter, and keeps the addresses of clients.
	providerOVN = "ovn"
)

// unnamedOVN is the error for a spec that gets OVN as the cloud's default, which no API tells. The firewalls follow from the spec.
func unnamedOVN() error {
	return lacks("spec.endpoint.loadBalancer.provider", remedy.WriteOneOf(providerOVN), "the cloud's default provider is ovn, which needs other firewall rules")
}

// within converts a part that belongs to the first of some parents.
func (p part) within(parents []record) item {
	it := item{ID: p.ID, Name: p.Name, State: p.State, Tags: tagsIn(p.Tags), CreatedAt: p.CreatedAt.Time, Ready: p.State == stateActive}
	if it.Detail.part = p; len(parents) > 0 {
		it.Parent = parents[0].ID
	}
	return it
}

// tagged lists the resources of a cluster. Without Octavia, or without a role there, it has none, unless its security group says otherwise.
func tagged[T interface{ id() string }](ctx context.Context, c *client, k collection[T], o cloud.Owner) ([]T, error) {
	all, err := k.list(ctx, c, url.Values{"tags": {words(o.Tags())[0]}})
	if !withheld(err) {
		return all, err
	}
	groups, unread := securityGroups.own(ctx, c)
	if slices.ContainsFunc(groups, func(g securityGroup) bool {
		return cloud.Owner{Cluster: o.Cluster}.Has(g.tags()) && g.tags()[tagBalanced] != ""
	}) {
		return nil, err
	}
	return nil, unread
}

// partKind is kindOf for Octavia. fields returns those of a create, without name and tags; it may add to the latter.
func partKind[T interface{ id() string }](
	c *client, name, within string, k collection[T], convert func(T) item,
	fields func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string) (object, error),
) kind {
	out := kindOf(c, name, k, convert)
	out.Within, out.Deletion = within, &cloud.Deletion{WithParent: within != ""}
	out.List = func(ctx context.Context, o cloud.Owner) ([]item, error) {
		all, err := tagged(ctx, c, k, o)
		return items(all, convert), err
	}
	out.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		want, err := fields(ctx, req, tags)
		if err != nil {
			return item{}, err
		}
		further, _ := want["tags"].([]string)
		want["name"], want["tags"] = req.Step.Name, append(words(tags), further...)
		made, err := k.create(ctx, c, req.Step.Name, want, sendBy)
		return convert(made), err
	}
	out.Compare = func(_ context.Context, _ cloud.EnsureResourceRequest, i *item) (found []cloud.Deviation, _ error) {
		if i.State == stateError {
			found = append(found, cloud.Deviation{Text: "is in the state ERROR", ByHand: remedy.AskOperator(i.ID)})
		}
		if !i.Detail.part.Enabled {
			found = append(found, cloud.Deviation{Text: "is disabled"})
		}
		return found, nil
	}
	out.Reconcile = func(ctx context.Context, _ cloud.EnsureResourceRequest, i *item) error {
		if i.Fresh || i.Detail.part.Enabled {
			return nil
		}
		return k.update(ctx, c, i.ID, object{"admin_state_up": true})
	}
	return out
}

// withSetting returns a kind that compares and corrects a further setting. Octavia would refuse a change of what it has just created.
func withSetting(k kind, compare comparison, correct correction) kind {
	out := k
	out.Compare = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
		first, err := k.Compare(ctx, req, i)
		if err != nil {
			return nil, err
		}
		more, err := compare(ctx, req, i)
		return append(first, more...), err
	}
	out.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		if err := k.Reconcile(ctx, req, i); err != nil || i.Fresh {
			return err
		}
		return correct(ctx, req, i)
	}
	return out
}

func (e *endpoint) balancers() kind {
	k := partKind(e.client, kindLoadBalancer, "", balancers, func(b balancer) item {
		it := b.within(nil)
		if it.Tags[tagEndpoint] != "" {
			it.Attributes = []cluster.Tag{tag(inventory.AttrAddress, b.Address)}
		}
		it.Attributes = append(it.Attributes, tag(attrPort, b.Port), tag(attrProvider, b.Provider))
		return it
	}, e.balancerFields)
	get := k.Get
	k.Get = func(ctx context.Context, id string) (item, error) {
		found, err := get(ctx, id)
		// If a deletion ends while Octavia (Zed) reads the load balancer, the answer has the old state, but no tags.
		if err == nil && found.State == "PENDING_DELETE" && len(found.Tags) == 0 {
			err = fault.New(fault.NotFound, "read load balancer", "%s is deleted", id)
		}
		return found, err
	}
	k.Remove = func(ctx context.Context, i *item) error { return balancers.remove(ctx, e.client, i.ID, cascade) }
	return k
}

// cascade deletes a load balancer with its parts.
const cascade = "?cascade=true"

func (e *endpoint) balancerFields(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string) (fields object, err error) {
	fields, addresses := object{}, req.Step.Param(paramAddresses)
	if addresses != cluster.PublicAddressesFloating {
		tags[tagEndpoint] = "1"
	}
	if provider := req.Step.Param(paramProvider); provider != "" {
		fields["provider"] = provider
	}
	if name := req.Step.Param(paramFlavor); name != "" {
		if fields["flavor_id"], err = e.balancerFlavor(ctx, name); err != nil {
			return nil, err
		}
	}
	if tags[tagSubnet], err = req.Need(kindSubnet); err != nil || addresses != cluster.PublicAddressesDirect {
		fields["vip_subnet_id"] = tags[tagSubnet]
		return fields, err
	}
	public, err := e.networkFor(ctx, addresses, req.Step.Param(paramPublic))
	fields["vip_network_id"] = public.ID
	return fields, err
}

// balancerFlavor returns the id of a flavor of Octavia.
func (c *client) balancerFlavor(ctx context.Context, nameOrID string) (string, error) {
	found, err := choose(ctx, c, balancerFlavors, "spec.endpoint.loadBalancer.flavor", nameOrID)
	return found.ID, err
}

// choose returns the resource with a name or id. The error is Invalid, with those that there are, if there is none.
func choose(ctx context.Context, c *client, k collection[record], field, nameOrID string) (record, error) {
	all, err := k.list(ctx, c, nil)
	if err != nil {
		return record{}, err
	}
	var names []string
	for _, r := range all {
		if r.ID == nameOrID || r.Name == nameOrID {
			return r, nil
		}
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return record{}, lacks(field, oneOfOrNone(names), "the project has no "+k.what+" "+nameOrID)
}

// oneOfOrNone corrects an optional field.
func oneOfOrNone(values []string) remedy.Remedy {
	if len(values) == 0 {
		return remedy.RemoveField()
	}
	return remedy.WriteOneOf(values...)
}

// pools outlive their listener, and a new one has none.
func (e *endpoint) pools() kind {
	k := partKind(e.client, kindPool, kindLoadBalancer, pools, func(p part) item { return p.within(p.Balancers) },
		func(_ context.Context, req cloud.EnsureResourceRequest, _ map[string]string) (object, error) {
			algorithm := "ROUND_ROBIN"
			if attributeOf(req.Have, kindLoadBalancer, attrProvider) == providerOVN {
				algorithm = "SOURCE_IP_PORT"
			}
			id, err := req.Need(kindListener)
			return object{"listener_id": id, "protocol": "TCP", "lb_algorithm": algorithm}, err
		})
	return withSetting(k, func(_ context.Context, _ cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
		if len(i.Detail.part.Listeners) == 0 {
			return []cloud.Deviation{{Text: "belongs to no listener"}}, nil
		}
		return nil, nil
	}, func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		id, err := req.Need(kindListener)
		if err != nil || len(i.Detail.part.Listeners) > 0 {
			return err
		}
		return listeners.update(ctx, e.client, id, object{"default_pool_id": i.ID})
	})
}

// monitors connect to the port: Talos' API server answers no request without a certificate. Times are in seconds.
func (e *endpoint) monitors() kind {
	return partKind(e.client, kindMonitor, kindPool, monitors, func(p part) item { return p.within(p.Pools) },
		func(_ context.Context, req cloud.EnsureResourceRequest, _ map[string]string) (object, error) {
			id, err := req.Need(kindPool)
			return object{"pool_id": id, "type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1, "max_retries_down": 2}, err
		})
}

// GetResource implements cloud.Infrastructure. What Octavia has given up never becomes ready, and it gives no reason.
func (p *Provider) GetResource(ctx context.Context, r cloud.Resource) (cloud.Resource, error) {
	now, err := p.Inventory.GetResource(ctx, r)
	if err == nil && !now.Ready && now.State == stateError {
		err = fault.New(fault.Invalid, "create "+r.Kind+" "+r.Name, "the cloud has put it into the state ERROR; %s", remedy.AskOperator(r.ID))
	}
	return now, err
}
