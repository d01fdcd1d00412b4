package openstack

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of steps. Lists have commas.
const (
	paramAllowed               = "allowedCIDRs"
	paramFlavor, paramProvider = "flavor", "provider"
	paramNameServers           = "nameServers"
	// paramPublic is spec.network.publicNetwork. paramAddresses says how the resource, or the machines of a security group, get public
	// addresses in it; they get none without it.
	paramPublic, paramAddresses = "public", "addresses"
	// paramNAT is the network whose routers a listener admits.
	paramNAT = "nat"
	// paramBalanced is set on the security group of a cluster with a load balancer. paramOpen says that this keeps the addresses of
	// clients, among them the public ones of nodes, so that the Kubernetes API admits all.
	paramBalanced, paramOpen = "balanced", "open"
	// paramPolicy is that of a server group.
	paramPolicy = "policy"
)

// Keys of steps.
const (
	keyNetwork, keySubnet, keyRouter = "network", "subnet", "router"
	keyBalancer, keyAddress          = "lb", "lb-address"
	keyListener, keyPool             = "listener", "pool"
)

// step returns a step with those parameters that have a value.
func step(kind, key, name, title string, params ...cluster.Tag) cloud.Step {
	params = slices.DeleteFunc(params, func(t cluster.Tag) bool { return t.Value == "" })
	slices.SortFunc(params, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return inventory.Step(kind, key, name, title, append([]cluster.Tag(nil), params...)...)
}

func listParam(key string, values []string) cluster.Tag { return tag(key, strings.Join(values, ",")) }

func listIn(s cloud.Step, key string) []string {
	return strings.FieldsFunc(s.Param(key), func(r rune) bool { return r == ',' })
}

// addressesOf returns how a cluster gets public addresses.
func addressesOf(spec cloud.InfrastructureSpec) string {
	if spec.DirectAddresses {
		return cluster.PublicAddressesDirect
	}
	return cluster.PublicAddressesFloating
}

// PlanInfrastructure implements cloud.Infrastructure. It returns a network unless the spec has an existing one, the security group of the
// nodes, and the parts of a load balancer unless the spec has an endpoint.
func (p *Provider) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return planSteps(spec)
}

func planSteps(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	steps, err := networkSteps(spec)
	if err != nil {
		return nil, err
	}
	name := spec.Owner.Cluster.Name + "-nodes"
	params := append(cloud.PortParams(spec.Ports), listParam(paramAllowed, spec.AllowedCIDRs), tag(paramVolumeType, spec.VolumeType))
	if !spec.PrivateNodes {
		params = append(params, tag(paramAddresses, addressesOf(spec)), tag(paramPublic, spec.PublicNetwork))
	}
	if spec.LoadBalancer != nil {
		params = append(params, tag(paramBalanced, "true"))
	}
	if facts.OpensNodes(spec.LoadBalancer) {
		params = append(params, tag(paramOpen, "true"))
	}
	steps = append(steps, step(kindSecurityGroup, "nodes", name, "security group "+name, params...).After(keySubnet))
	if spec.LoadBalancer == nil {
		return steps, nil
	}
	return append(steps, endpointSteps(spec)...), nil
}

// networkSteps has no router for direct addresses: with its gateway, machines would have two default routes.
func networkSteps(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	const op = "plan infrastructure"
	if e := spec.Existing; e != nil {
		if !plausibleID(e.Subnet) {
			return nil, fault.New(fault.Invalid, op, "spec.network.existing.subnet: %q is not the id of a subnet", e.Subnet)
		}
		return []cloud.Step{
			step(kindSubnet, keySubnet, e.Subnet, "existing subnet "+e.Subnet, tag(inventory.ParamCIDR, e.CIDR), tag(inventory.ParamExisting, e.Subnet)),
		}, nil
	}
	if c, err := netip.ParsePrefix(spec.CIDR); err != nil || !c.Addr().Is4() || c != c.Masked() {
		return nil, fault.New(fault.Invalid, op, "spec.network.cidr: %q is not an IPv4 network", spec.CIDR)
	}
	name := spec.Owner.Cluster.Name
	steps := []cloud.Step{
		step(kindNetwork, keyNetwork, name, "network "+name),
		step(kindSubnet, keySubnet, name, "subnet "+spec.CIDR,
			tag(inventory.ParamCIDR, spec.CIDR), listParam(paramNameServers, spec.NameServers), tag(paramAddresses, addressesOf(spec))).After(keyNetwork),
	}
	if spec.DirectAddresses {
		return steps, nil
	}
	return append(steps, step(kindRouter, keyRouter, name, "router "+name, tag(paramPublic, spec.PublicNetwork)).After(keySubnet)), nil
}

// endpointSteps returns the parts of a load balancer. Octavia takes one change of it at a time. It also takes all parts in one create, but
// its release Zed then never finishes the pool.
func endpointSteps(spec cloud.InfrastructureSpec) []cloud.Step {
	name, want := spec.Owner.Cluster.Name+"-api", spec.LoadBalancer
	params := []cluster.Tag{tag(paramFlavor, want.Flavor), tag(paramProvider, want.Provider)}
	admits := []cluster.Tag{listParam(paramAllowed, spec.AllowedCIDRs), tag(paramProvider, want.Provider)}
	if !want.Private {
		params = append(params, tag(paramAddresses, addressesOf(spec)), tag(paramPublic, spec.PublicNetwork))
		if spec.PrivateNodes && spec.Existing != nil {
			admits = append(admits, tag(paramNAT, spec.Existing.Network))
		}
	}
	lb := step(kindLoadBalancer, keyBalancer, name, "load balancer "+name, params...).After(keySubnet)
	parts := []cloud.Step{
		step(kindListener, keyListener, name, "listener "+name, admits...).After(keyBalancer),
		step(kindPool, keyPool, name, "pool "+name).After(keyListener),
		step(kindMonitor, "monitor", name, "health monitor "+name).After(keyPool),
	}
	for i := range parts {
		parts[i].Later = true
	}
	if want.Private || spec.DirectAddresses {
		return append([]cloud.Step{lb}, parts...)
	}
	// Machines need only the address, and an amphora takes as long to boot as they do. The listener's step associates the address.
	lb.Later, parts[0].Needs = true, []string{keyBalancer, keyAddress}
	if spec.Existing == nil {
		parts[0].Needs = append(parts[0].Needs, keyRouter)
	}
	return append([]cloud.Step{step(kindFloatingIP, keyAddress, name, "floating IP of "+name, tag(paramPublic, spec.PublicNetwork)), lb}, parts...)
}

// PlacementStep implements cloud.Infrastructure. Control planes must not share a host. Worker nodes may, if the cloud has too few.
func (p *Provider) PlacementStep(owner cloud.Owner, _ string, shard int) (cloud.Step, error) {
	name, policy := fmt.Sprintf("%s-%s-%d", owner.Cluster.Name, owner.Group, shard), "soft-anti-affinity"
	if owner.Group == cluster.ControlPlaneGroup {
		policy = "anti-affinity"
	}
	return step(kindServerGroup, fmt.Sprintf("placement/%s/%d", owner.Group, shard), name, "server group "+name, tag(paramPolicy, policy)), nil
}

// EndpointHost implements cloud.Infrastructure.
func (p *Provider) EndpointHost(have []cloud.Resource) string { return endpointHost(have) }

func endpointHost(have []cloud.Resource) string {
	return cmp.Or(inventory.EndpointHost(have, kindFloatingIP), inventory.EndpointHost(have, kindLoadBalancer))
}
