package cloudscale

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// lbFlavor is the only flavor of load balancers.
const lbFlavor = "lb-standard"

// PlanInfrastructure implements cloud.Infrastructure. It returns a network with a subnet unless the
// spec has an existing one, and the parts of a load balancer unless the spec has an endpoint. Each
// step is one create.
func (p *Provider) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	const op = "plan infrastructure"
	name := spec.Owner.Cluster.Name
	var steps []cloud.Step
	if e := spec.Existing; e != nil {
		if !plausibleID(e.Subnet) {
			return nil, fault.New(fault.Invalid, op, "spec.network.existing.subnet: %q is not the id of a subnet", e.Subnet)
		}
		steps = append(steps, inventory.Step(kindSubnet, "subnet", e.Subnet, "existing subnet "+e.Subnet,
			tag(paramCIDR, e.CIDR), tag(paramExisting, e.Subnet)))
	} else {
		if c, err := netip.ParsePrefix(spec.CIDR); err != nil || !c.Addr().Is4() || c != c.Masked() {
			return nil, fault.New(fault.Invalid, op, "spec.network.cidr: %q is not an IPv4 network", spec.CIDR)
		}
		steps = append(steps,
			inventory.Step(kindNetwork, "network", name, "network "+name, tag(paramZone, spec.Zone)),
			inventory.Step(kindSubnet, "subnet", name, "subnet "+spec.CIDR, tag(paramCIDR, spec.CIDR)).After("network"))
	}
	if spec.LoadBalancer == nil {
		return steps, nil
	}
	return append(steps, endpointSteps(spec)...), nil
}

// endpointSteps returns the parts of a load balancer. Private nodes connect to a private one from their subnet, and to a public
// one through its NAT.
func endpointSteps(spec cloud.InfrastructureSpec) []cloud.Step {
	api, allowed := spec.Owner.Cluster.Name+"-api", spec.AllowedCIDRs
	flavor, zone := tag(paramFlavor, cmp.Or(spec.LoadBalancer.Flavor, lbFlavor)), tag(paramZone, spec.Zone)
	lb := inventory.Step(kindLoadBalancer, "lb", api, "load balancer "+api, flavor, zone)
	var nat []cluster.Tag
	switch e := spec.Existing; {
	case e == nil || !spec.PrivateNodes:
	case spec.LoadBalancer.Private:
		lb.Params, lb.Needs = []cluster.Tag{flavor, tag(paramSubnet, e.Subnet), zone}, []string{"subnet"}
		allowed = withRanges(allowed, e.CIDR)
	default:
		nat = []cluster.Tag{tag(paramNAT, e.Subnet)}
	}
	admits := []cluster.Tag{tag(paramAllowed, strings.Join(allowed, ","))}
	if len(spec.FormerCIDRs) > 0 {
		admits = append(admits, tag(paramFormer, strings.Join(spec.FormerCIDRs, ",")))
	}
	return []cloud.Step{
		lb,
		inventory.Step(kindPool, "pool", api, "pool "+api).After("lb"),
		inventory.Step(kindListener, "listener", api, "listener "+api, append(admits, nat...)...).After("pool"),
		inventory.Step(kindMonitor, "monitor", api, "health monitor "+api).After("pool"),
	}
}

func tag(key, value string) cluster.Tag { return cluster.Tag{Key: key, Value: value} }

// PlacementStep implements cloud.Infrastructure.
func (p *Provider) PlacementStep(owner cloud.Owner, zone string, shard int) (cloud.Step, error) {
	name := fmt.Sprintf("%s-%s-%d", owner.Cluster.Name, owner.Group, shard)
	// No other key has a slash, so the name of a group cannot make two keys equal.
	key := fmt.Sprintf("placement/%s/%d", owner.Group, shard)
	return inventory.Step(kindServerGroup, key, name, "server group "+name, tag(paramZone, zone)), nil
}

func resourceTags(kind string, req cloud.EnsureResourceRequest) map[string]string {
	tags := req.Owner.Tags()
	tags[cluster.TagKind], tags[cluster.TagKey] = kind, req.Step.Key
	return tags
}

// EndpointHost implements cloud.Infrastructure.
func (p *Provider) EndpointHost(have []cloud.Resource) string {
	return inventory.EndpointHost(have, kindLoadBalancer)
}
