package aws

import (
	"context"
	"fmt"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// lbAddresses is the number of free addresses that a load balancer needs in a subnet.
const lbAddresses = 8

// namedSubnet is a subnet as a spec names it.
type namedSubnet struct {
	field, id, vpc, cidr string
	// zone is empty for the only subnet of a cluster.
	zone string
	// public says that it is for the load balancer alone.
	public bool
}

func nodeSubnets(e *cluster.ExistingNetwork) []namedSubnet {
	if len(e.Subnets) == 0 {
		return []namedSubnet{{field: "spec.network.existing.subnet", id: e.Subnet, vpc: e.Network, cidr: e.CIDR}}
	}
	var out []namedSubnet
	for i, s := range e.Subnets {
		out = append(out, namedSubnet{field: fmt.Sprintf("spec.network.existing.subnets[%d]", i), id: s.ID, vpc: e.Network, cidr: e.CIDR, zone: s.Zone})
	}
	return out
}

// checkNetwork checks the subnets of an existing network.
func (c *accountCheck) checkNetwork(ctx context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	e := n.Infrastructure.Existing
	if e == nil {
		return nil, nil
	}
	all := nodeSubnets(e)
	if lb := n.Infrastructure.LoadBalancer; lb != nil {
		for i, s := range lb.Subnets {
			field := fmt.Sprintf("spec.endpoint.loadBalancer.subnets[%d]", i)
			all = append(all, namedSubnet{field: field, id: s.ID, vpc: e.Network, cidr: s.CIDR, zone: s.Zone, public: true})
		}
	}
	var out []cloud.AccountProblem
	for _, s := range all {
		problems, err := c.checkSubnet(ctx, n, s)
		if err != nil {
			return nil, err
		}
		out = append(out, problems...)
	}
	return out, nil
}

func (c *accountCheck) checkSubnet(ctx context.Context, n cloud.Needs, want namedSubnet) ([]cloud.AccountProblem, error) {
	in := &ec2.DescribeSubnetsInput{SubnetIds: []string{want.id}}
	found, err := pages(ctx, c.calls, "read subnet", c.ec2.DescribeSubnets, in, &in.NextToken,
		func(out *ec2.DescribeSubnetsOutput) ([]types.Subnet, *string) { return out.Subnets, out.NextToken })
	switch {
	case notReadable(err) || err == nil && len(found) == 0:
		return []cloud.AccountProblem{{
			Field: want.field, Problem: fmt.Sprintf("the account has no subnet %s in the region %s", want.id, c.region),
			Remedy: remedy.ListSubnets(c.region),
		}}, nil
	case err != nil:
		return nil, err
	}
	s := found[0]
	if other := want.differences(s); other != nil {
		return other, nil
	}
	var out []cloud.AccountProblem
	gateway, err := c.network.defaultRouteOf(ctx, cloud.Resource{ID: want.id, Parent: want.vpc})
	switch {
	case notReadable(err):
	case err != nil:
		return nil, err
	default:
		if problem, do := want.wrongRoute(n, c.region, gateway, sdk.ToBool(s.MapPublicIpOnLaunch)); problem != "" {
			out = append(out, cloud.AccountProblem{Field: want.field, Problem: "the subnet " + want.id + " " + problem, Remedy: do})
		}
	}
	now, most := want.addresses(n)
	if free := int(sdk.ToInt32(s.AvailableIpAddressCount)); free < most {
		out = append(out, cloud.AccountProblem{
			Field: want.field, Later: now <= free, Remedy: remedy.UseLargerSubnet(most),
			Problem: fmt.Sprintf("the subnet %s has %d free addresses; the cluster needs %d, and %d with all groups at their max", want.id, free, now, most),
		})
	}
	return out, nil
}

// differences returns how a subnet is not what the spec says of it.
func (s namedSubnet) differences(has types.Subnet) []cloud.AccountProblem {
	switch vpc, zone, cidr := sdk.ToString(has.VpcId), sdk.ToString(has.AvailabilityZone), sdk.ToString(has.CidrBlock); {
	case vpc != s.vpc:
		return []cloud.AccountProblem{{
			Field: "spec.network.existing.network", Problem: fmt.Sprintf("the subnet %s is in the VPC %s, not in %s", s.id, vpc, s.vpc),
			Remedy: remedy.WriteOneOf(vpc),
		}}
	case s.zone != "" && zone != s.zone:
		return []cloud.AccountProblem{{Field: s.field, Problem: fmt.Sprintf("the subnet %s is in the zone %s, not in %s", s.id, zone, s.zone)}}
	case s.cidr != "" && !inventory.Covers(s.cidr, cidr):
		return []cloud.AccountProblem{{
			Field: s.field, Problem: fmt.Sprintf("the subnet %s is %s, which is outside of %s", s.id, cidr, s.cidr), Remedy: remedy.WidenCIDR(cidr),
		}}
	}
	return nil
}

// wrongRoute returns why the default route of a subnet does not serve the cluster, or nothing. givesPublic says that the subnet
// gives machines public addresses. Targets other than the two kinds of gateways, such as a transit gateway, count as right.
func (s namedSubnet) wrongRoute(n cloud.Needs, region, gateway string, givesPublic bool) (problem string, do remedy.Remedy) {
	private, nat := n.Infrastructure.PrivateNodes, strings.HasPrefix(gateway, "nat-")
	switch {
	case s.public && (gateway == "" || nat):
		return "has no route to an internet gateway, so no client would reach the load balancer", remedy.UsePublicSubnet()
	case s.public:
	case gateway == "" && private:
		return "has no NAT, which private nodes need to fetch images", remedy.UseSubnetWithNAT()
	case gateway == "":
		return "has no route to the internet, which machines need to fetch images", remedy.AddDefaultRoute()
	case private && isInternetGateway(gateway):
		return "has no NAT: its route leads to the internet gateway " + gateway + ", which serves only machines with a public address",
			remedy.UseSubnetWithNAT()
	case private || n.Exists:
	case nat && givesPublic:
		return "gives machines public addresses, which the worker cannot reach behind the NAT gateway " + gateway, remedy.MakeNodesPrivate()
	case isInternetGateway(gateway) && !givesPublic:
		return "gives machines no public addresses, which they need for the internet gateway " + gateway, remedy.GivePublicAddresses(region, s.id)
	}
	return "", ""
}

// addresses returns how many addresses the cluster needs in a subnet at its creation, and with all groups at their max.
func (s namedSubnet) addresses(n cloud.Needs) (now, most int) {
	if lb := n.Infrastructure.LoadBalancer; lb != nil && s.public == (len(lb.Subnets) > 0) {
		now, most = lbAddresses, lbAddresses
	}
	for _, m := range n.Machines {
		zones := 1
		if s.zone != "" {
			if s.public || !slices.Contains(m.Zones, s.zone) {
				continue
			}
			zones = len(m.Zones)
		}
		now, most = now+(m.Now+zones-1)/zones, most+(max(m.Now, m.Max)+zones-1)/zones
	}
	return now, most
}
