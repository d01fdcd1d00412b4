package openstack

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	networks = collection[network]{of: neutron, what: "network", path: "networks", one: "network", many: "networks"}
	subnets  = collection[subnet]{of: neutron, what: "subnet", path: "subnets", one: "subnet", many: "subnets"}
	ports    = collection[port]{of: neutron, what: "port", path: "ports", one: "port", many: "ports"}
)

type network struct {
	record
	External bool `json:"router:external"`
	Shared   bool `json:"shared"`
}

type subnet struct {
	record
	Network     string   `json:"network_id"`
	CIDR        string   `json:"cidr"`
	Version     int      `json:"ip_version"`
	Gateway     string   `json:"gateway_ip"`
	DHCP        bool     `json:"enable_dhcp"`
	NameServers []string `json:"dns_nameservers"`
}

type port struct {
	record
	Device string    `json:"device_id"`
	Owner  string    `json:"device_owner"`
	Fixed  []fixedIP `json:"fixed_ips"`
}

type fixedIP struct {
	Subnet  string `json:"subnet_id"`
	Address string `json:"ip_address"`
}

// offered returns the networks that can give public addresses in a way of spec.network.publicAddresses.
func (c *client) offered(ctx context.Context, addresses string) ([]network, error) {
	if addresses == cluster.PublicAddressesDirect {
		all, err := networks.list(ctx, c, url.Values{"shared": {"true"}})
		return where(all, func(n network) bool { return n.Shared }), err
	}
	all, err := networks.list(ctx, c, url.Values{"router:external": {"true"}})
	return where(all, func(n network) bool { return n.External }), err
}

// namesOf returns what a spec can call networks, sorted: their names, or their ids where these are not unique.
func namesOf(all []network) (out []string) {
	for _, n := range all {
		if n.Name == "" || len(where(all, func(o network) bool { return o.Name == n.Name })) > 1 {
			n.Name = n.ID
		}
		out = append(out, n.Name)
	}
	slices.Sort(out)
	return out
}

// publicNetwork returns the network of floating IPs that has a name or id, or the only one.
func (c *client) publicNetwork(ctx context.Context, nameOrID string) (network, error) {
	return c.networkFor(ctx, cluster.PublicAddressesFloating, nameOrID)
}

// networkFor is publicNetwork for both ways to get addresses. The error is Invalid, with the field to correct, if there is not exactly one.
func (c *client) networkFor(ctx context.Context, addresses, nameOrID string) (network, error) {
	named := func(n network) bool { return nameOrID == "" || n.ID == nameOrID || n.Name == nameOrID }
	all, err := c.offered(ctx, addresses)
	if found := where(all, named); err != nil || len(found) == 1 {
		return append(found, network{})[0], err
	}
	what, other := "external", cluster.PublicAddressesDirect
	if addresses == cluster.PublicAddressesDirect {
		what, other = "shared", cluster.PublicAddressesFloating
	}
	choose := remedy.WriteOneOf(namesOf(all)...)
	if slices.ContainsFunc(all, named) {
		return network{}, lacks("spec.network.publicNetwork", choose, "the project has several "+what+" networks")
	}
	others, err := c.offered(ctx, other)
	problem := strings.TrimSpace("the project has no " + what + " network " + nameOrID)
	switch {
	case err != nil:
		return network{}, err
	case slices.ContainsFunc(others, named):
		return network{}, lacks("spec.network.publicAddresses", remedy.WriteOneOf(other), problem)
	case len(all) == 0:
		choose = remedy.UsePrivateNetwork()
	}
	return network{}, lacks("spec.network.publicNetwork", choose, problem)
}

// lack is an AccountProblem as the cause of an error.
type lack struct{ cloud.AccountProblem }

func (l lack) Error() string { return l.Field + ": " + l.Text() }

// lacks returns the error for a field of the spec that the project does not suit.
func lacks(field string, way remedy.Remedy, problem string) error {
	return &fault.Error{Kind: fault.Invalid, Op: "check the project", Remedy: way, Err: lack{cloud.AccountProblem{Field: field, Problem: problem, Remedy: way}}}
}

func (c *client) networks() kind {
	k := kindOf(c, kindNetwork, networks, network.item)
	k.Deletion = &cloud.Deletion{Machines: true, After: []string{kindLoadBalancer, kindRouter}}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		made, err := networks.create(ctx, c, req.Step.Name, object{"name": req.Step.Name, "description": sentence(tags)}, sendBy)
		return made.item(), err
	}
	remove := k.Remove
	k.Remove = func(ctx context.Context, i *item) error { return c.namingPorts(ctx, i, remove(ctx, i)) }
	return k
}

// namingPorts adds to the refused deletion of a network the ports that keep it. Those of Neutron itself go with their router or network.
func (c *client) namingPorts(ctx context.Context, i *item, refused error) error {
	if !fault.Is(refused, fault.Conflict) {
		return refused
	}
	all, err := ports.list(ctx, c, url.Values{"network_id": {i.ID}})
	var ids []string
	for _, p := range all {
		if !strings.HasPrefix(p.Owner, "network:") && idForm.MatchString(p.ID) {
			ids = append(ids, p.ID)
		}
	}
	if err != nil || len(ids) == 0 {
		return refused
	}
	return fault.Refine(refused, func(f *fault.Error) {
		f.Remedy = remedy.DeletePorts(ids...)
		f.Message = "it still has ports; " + string(f.Remedy)
	})
}

// subnets have DHCP, from which alone machines learn the MTU.
func (c *client) subnets() kind {
	convert := func(s subnet) item {
		it := s.item()
		it.Parent, it.Attributes, it.Detail.nameServers = s.Network, []cluster.Tag{tag(inventory.AttrCIDR, s.CIDR)}, s.NameServers
		return it
	}
	k := kindOf(c, kindSubnet, subnets, convert)
	k.Within, k.Deletion = kindNetwork, &cloud.Deletion{WithParent: true}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		parent, err := req.Need(kindNetwork)
		if err != nil {
			return item{}, err
		}
		fields := object{
			"name": req.Step.Name, "description": sentence(tags), "network_id": parent, "ip_version": 4, "cidr": req.Step.Param(inventory.ParamCIDR),
			"enable_dhcp": true, "dns_nameservers": listIn(req.Step, paramNameServers),
		}
		if req.Step.Param(paramAddresses) == cluster.PublicAddressesDirect {
			fields["gateway_ip"] = nil
		}
		made, err := subnets.create(ctx, c, req.Step.Name, fields, sendBy)
		return convert(made), err
	}
	k.Compare = func(_ context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
		// Without any in the spec, they are left to the cloud and to people.
		if want := listIn(req.Step, paramNameServers); len(want) > 0 && !slices.Equal(want, i.Detail.nameServers) {
			return []cloud.Deviation{{Text: "does not have the name servers " + strings.Join(want, ", ")}}, nil
		}
		return nil, nil
	}
	k.Reconcile = whenDeviating(k, func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		return subnets.update(ctx, c, i.ID, object{"dns_nameservers": listIn(req.Step, paramNameServers)})
	})
	return k
}
