package aws

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of steps.
const (
	paramZone     = inventory.ParamZone
	paramCIDR     = inventory.ParamCIDR
	paramExisting = inventory.ParamExisting
	paramAllowed  = "allowedCIDRs"
	// paramScheme and paramSubnets are those of a load balancer for which the spec decides them.
	paramScheme  = "scheme"
	paramSubnets = "subnets"
)

// keyNodes is the key of the security group. The load balancer is in it, too, so one set of rules decides who reaches both APIs.
const keyNodes = "nodes"

// subnetCIDR returns the part of a network for a zone. Each letter of a zone has a fixed part, so
// that another zone can be added later.
func subnetCIDR(network netip.Prefix, zone string) (netip.Prefix, error) {
	part := int(zone[len(zone)-1] - 'a')
	if part >= 1<<facts.ZoneBits {
		return netip.Prefix{}, fault.New(fault.Invalid, "plan infrastructure", "a network has subnets for %d zones, and %q is not one of them",
			1<<facts.ZoneBits, zone)
	}
	bits := network.Bits() + facts.ZoneBits
	base := network.Masked().Addr().As4()
	n := uint32(base[0])<<24 | uint32(base[1])<<16 | uint32(base[2])<<8 | uint32(base[3])
	n += uint32(part) << (32 - bits)
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}), bits), nil
}

// PlanInfrastructure implements cloud.Infrastructure. It returns the parts of a network unless the
// spec has an existing one, the security group, and the parts of a network load
// balancer unless the spec has an endpoint. Each step is one create.
func (p *Provider) PlanInfrastructure(spec cloud.InfrastructureSpec) ([]cloud.Step, error) {
	const op = "plan infrastructure"
	name := spec.Owner.Cluster.Name
	zones := spec.Zones
	if len(zones) == 0 {
		zones = []string{spec.Zone}
	}
	for _, z := range zones {
		if why := facts.RefuseZone(z); why != "" {
			return nil, fault.New(fault.Invalid, op, "%s", why)
		}
		if facts.RegionOf(z) != p.region {
			return nil, fault.New(fault.Invalid, op, "zone %q is not in the region %s; all zones of a cluster are in one region", z, p.region)
		}
	}
	steps, err := networkSteps(spec, zones)
	if err != nil {
		return nil, err
	}
	var subnets []string
	for _, s := range steps {
		if s.Kind == kindSubnet {
			subnets = append(subnets, s.Key)
		}
	}
	// The rules of the security group admit an existing subnet.
	existing := []string{"vpc"}
	if spec.Existing != nil {
		existing = append(existing, subnets...)
	}
	nodes := name + "-nodes-" + cloud.Fingerprint(spec.Owner.Cluster.UID)[:8]
	if strings.HasPrefix(nodes, "sg-") { // reserved for ids
		nodes = "ichor-" + nodes
	}
	admits := []tag{{Key: paramAllowed, Value: strings.Join(slices.Concat(spec.AllowedCIDRs, spec.LoadBalancer.Ranges()), ",")}}
	admits = append(admits, cloud.PortParams(spec.Ports)...)
	steps = append(steps, inventory.Step(kindSecurityGroup, keyNodes, nodes, "security group "+nodes, admits...).After(existing...))
	if spec.LoadBalancer == nil {
		return steps, nil
	}
	if f := spec.LoadBalancer.Flavor; f != "" && f != flavorNetwork {
		return nil, fault.New(fault.Invalid, op, "spec.endpoint.loadBalancer.flavor: %q is unknown; use %q or leave it empty", f, flavorNetwork)
	}
	api := endpointName(spec.Owner.Cluster.UID)
	return append(steps,
		inventory.Step(kindTargetGroup, "targets", api, "target group of "+name).After("vpc"),
		inventory.Step(kindLoadBalancer, "lb", api, "load balancer of "+name, balancerParams(spec.LoadBalancer)...).After(append(subnets, keyNodes)...),
		inventory.Step(kindListener, "listener", api, "listener of "+name).After("targets", "lb")), nil
}

func balancerParams(l *cluster.LoadBalancer) []tag {
	if l.Private {
		return []tag{{Key: paramScheme, Value: string(types.LoadBalancerSchemeEnumInternal)}}
	}
	if len(l.Subnets) == 0 {
		return nil
	}
	var ids []string
	for _, s := range l.Subnets {
		ids = append(ids, s.ID)
	}
	return []tag{{Key: paramScheme, Value: string(types.LoadBalancerSchemeEnumInternetFacing)}, {Key: paramSubnets, Value: strings.Join(ids, ",")}}
}

// flavorNetwork is the only type of load balancer that forwards TCP, which the Kubernetes API
// needs.
const flavorNetwork = "network"

func networkSteps(spec cloud.InfrastructureSpec, zones []string) ([]cloud.Step, error) {
	const op = "plan infrastructure"
	name := spec.Owner.Cluster.Name
	if spec.Existing != nil {
		return existingSteps(spec.Existing, zones)
	}
	network, err := netip.ParsePrefix(spec.CIDR)
	if err != nil || !network.Addr().Is4() || network != network.Masked() {
		return nil, fault.New(fault.Invalid, op, "spec.network.cidr: %q is not an IPv4 network", spec.CIDR)
	}
	if shortest, longest := facts.NetworkBits[0], facts.NetworkBits[1]; network.Bits() < shortest || network.Bits() > longest {
		return nil, fault.New(fault.Invalid, op, "spec.network.cidr: %s must be a /%d to /%d: it is divided into %d subnets, one for each zone",
			network, shortest, longest, 1<<facts.ZoneBits)
	}
	steps := []cloud.Step{
		inventory.Step(kindVPC, "vpc", name, "VPC "+spec.CIDR, tag{Key: paramCIDR, Value: spec.CIDR}),
		inventory.Step(kindGateway, "gateway", name, "internet gateway "+name).After("vpc"),
		inventory.Step(kindRouteTable, "routes", name, "route table "+name).After("vpc", "gateway"),
	}
	for _, z := range zones {
		part, err := subnetCIDR(network, z)
		if err != nil {
			return nil, err
		}
		steps = append(steps, inventory.Step(kindSubnet, "subnet/"+z, name+"-"+z, "subnet "+part.String()+" in "+z,
			tag{Key: paramCIDR, Value: part.String()}, tag{Key: paramZone, Value: z}).After("vpc", "routes"))
	}
	return steps, nil
}

// existingSteps has all subnets of the spec, also those in zones without machines: the load balancer gets
// none of them later.
func existingSteps(e *cluster.ExistingNetwork, zones []string) ([]cloud.Step, error) {
	const op = "plan infrastructure"
	subnets := e.Subnets
	if len(subnets) == 0 {
		subnets = []cluster.ZoneSubnet{{Zone: zones[0], ID: e.Subnet}}
	}
	if !plausibleID(e.Network) {
		return nil, fault.New(fault.Invalid, op, "spec.network.existing.network: %q is not the id of a VPC", e.Network)
	}
	for _, z := range zones {
		if !slices.ContainsFunc(subnets, func(s cluster.ZoneSubnet) bool { return s.Zone == z }) {
			return nil, fault.New(fault.Invalid, op, "spec.network.existing: a subnet is in one zone, and the cluster is in %s; subnets needs one for each",
				strings.Join(zones, ", "))
		}
	}
	steps := []cloud.Step{inventory.Step(kindVPC, "vpc", e.Network, "existing VPC "+e.Network, tag{Key: paramExisting, Value: e.Network})}
	for _, s := range subnets {
		if !plausibleID(s.ID) {
			return nil, fault.New(fault.Invalid, op, "spec.network.existing: %q is not the id of a subnet", s.ID)
		}
		steps = append(steps, inventory.Step(kindSubnet, "subnet/"+s.Zone, s.ID, "existing subnet "+s.ID,
			tag{Key: paramCIDR, Value: e.CIDR}, tag{Key: paramExisting, Value: s.ID}, tag{Key: paramZone, Value: s.Zone}).After("vpc"))
	}
	return steps, nil
}

// PlacementStep implements cloud.Infrastructure. A shard is not larger than the limit of one zone,
// so one placement group is enough for all zones.
func (p *Provider) PlacementStep(owner cloud.Owner, _ string, shard int) (cloud.Step, error) {
	// The names of placement groups are unique in an account's region, those of clusters are not.
	name := fmt.Sprintf("%s-%s-%d-%s", owner.Cluster.Name, owner.Group, shard, cloud.Fingerprint(owner.Cluster.UID)[:8])
	key := fmt.Sprintf("placement/%s/%d", owner.Group, shard)
	return inventory.Step(kindPlacement, key, name, "placement group "+name), nil
}

// EndpointHost implements cloud.Infrastructure.
func (p *Provider) EndpointHost(have []cloud.Resource) string {
	return inventory.EndpointHost(have, kindLoadBalancer)
}
