package aws

import (
	"context"
	"net/netip"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
)

// enableZones adds the zones of members to the load balancer. It forwards to no other zone, also with cross-zone load balancing.
// Zones are never removed, which would end the connections of clients.
func (e *endpoint) enableZones(ctx context.Context, req cloud.SyncMembersRequest, good []target) error {
	missing, subnets, err := e.missingZones(ctx, req, good)
	if err != nil || len(missing) == 0 {
		return err
	}
	for _, s := range missing {
		subnets = append(subnets, s.ID)
	}
	return change(ctx, e.calls, "add zones to the load balancer", e.elb.SetSubnets, &elb.SetSubnetsInput{
		LoadBalancerArn: sdk.String(cloud.IDOf(req.Have, kindLoadBalancer)), Subnets: subnets,
	})
}

// missingZones returns the subnets of members in zones that the load balancer lacks, and then also the ids of its present subnets.
// good are the members' targets. In an existing network, the load balancer has all zones from the start.
func (e *endpoint) missingZones(ctx context.Context, req cloud.SyncMembersRequest, good []target) (missing []cloud.Resource, present []string, err error) {
	const op = "read the zones of the load balancer"
	if countHealthy(good) == len(req.Members) {
		return nil, nil, nil
	}
	for _, r := range req.Have {
		if r.Kind == kindSubnet && !r.Foreign && hasMember(r, req.Members) {
			missing = append(missing, r)
		}
	}
	arn := cloud.IDOf(req.Have, kindLoadBalancer)
	if len(missing) == 0 || arn == "" {
		return nil, nil, nil
	}
	out, err := read(ctx, e.calls, op, e.elb.DescribeLoadBalancers, &elb.DescribeLoadBalancersInput{LoadBalancerArns: names(arn)})
	if fault.Is(err, fault.NotFound) || err == nil && (len(out.LoadBalancers) == 0 || len(out.LoadBalancers[0].AvailabilityZones) == 0) {
		err = fault.New(fault.NotYet, op, "they are not visible")
	}
	if err != nil {
		return nil, nil, err
	}
	for _, z := range out.LoadBalancers[0].AvailabilityZones {
		present = append(present, sdk.ToString(z.SubnetId))
		missing = slices.DeleteFunc(missing, func(r cloud.Resource) bool { return r.Zone == sdk.ToString(z.ZoneName) })
	}
	return missing, present, nil
}

func hasMember(subnet cloud.Resource, members []cloud.Member) bool {
	network, _ := netip.ParsePrefix(inventory.Attribute(subnet, attrCIDR)) // an invalid one contains nothing
	return slices.ContainsFunc(members, func(m cloud.Member) bool {
		address, err := netip.ParseAddr(m.Address)
		return err == nil && network.Contains(address)
	})
}
