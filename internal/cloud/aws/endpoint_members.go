package aws

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
)

// target is a member of the endpoint, as the cloud shows it.
type target struct {
	address string
	port    int32
	state   types.TargetHealthStateEnum
}

func (t target) serves(m cloud.Member) bool { return t.address == m.Address && t.port == apiPort }

// draining reports whether a target is being removed: it gets no new connections.
func (t target) draining() bool { return t.state == types.TargetHealthStateEnumDraining }

// SyncMembers implements cloud.Infrastructure. Targets are addresses, and registering one
// again changes nothing, so a call without an answer is NotYet and can be repeated. Former
// members stay until one of the wanted ones is healthy, unless no former member is healthy.
func (e *endpoint) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (cloud.MembersStatus, error) {
	const op = "sync endpoint members"
	group := cloud.IDOf(req.Have, kindTargetGroup)
	if group == "" {
		if len(req.Members) == 0 {
			return cloud.MembersStatus{}, nil
		}
		return cloud.MembersStatus{}, fault.New(fault.Internal, op, "the cluster has no target group")
	}
	for _, m := range req.Members {
		if m.Address == "" {
			return cloud.MembersStatus{}, fault.New(fault.Invalid, op, "%s has no address in the private network", m.Name)
		}
	}
	have, err := e.targets(ctx, group)
	if fault.Is(err, fault.NotFound) && len(req.Members) == 0 {
		return cloud.MembersStatus{}, nil
	}
	if err != nil {
		return cloud.MembersStatus{}, err
	}
	good, absent, stale := sortTargets(have, req.Members)
	if len(absent) > 0 {
		err := change(ctx, e.calls, "add endpoint members", e.elb.RegisterTargets, &elb.RegisterTargetsInput{
			TargetGroupArn: sdk.String(group), Targets: descriptions(absent),
		})
		if err != nil {
			return cloud.MembersStatus{}, err
		}
		if have, err = e.targets(ctx, group); err != nil {
			return cloud.MembersStatus{}, err
		}
		good, absent, stale = sortTargets(have, req.Members)
	}
	st := cloud.MembersStatus{Total: len(good), Healthy: countHealthy(good)}
	if err := e.enableZones(ctx, req, good); err != nil {
		return st, err
	}
	if len(absent) > 0 {
		return st, fault.New(fault.NotYet, op, "%d of %d members are listed", len(good), len(req.Members))
	}
	if len(good) > 0 && st.Healthy == 0 && countHealthy(stale) > 0 {
		return st, fault.New(fault.NotYet, op, "no new member is healthy yet, so the previous members are kept")
	}
	if len(stale) == 0 {
		return st, nil
	}
	return st, change(ctx, e.calls, "remove endpoint members", e.elb.DeregisterTargets, &elb.DeregisterTargetsInput{
		TargetGroupArn: sdk.String(group), Targets: descriptions(stale),
	})
}

// CompareMembers implements cloud.Comparer.
func (e *endpoint) CompareMembers(ctx context.Context, req cloud.SyncMembersRequest) ([]cloud.Deviation, error) {
	group := cloud.IDOf(req.Have, kindTargetGroup)
	if group == "" {
		return nil, nil
	}
	have, err := e.targets(ctx, group)
	if err != nil {
		return nil, err
	}
	var out []cloud.Deviation
	good, absent, stale := sortTargets(have, req.Members)
	for _, t := range absent {
		out = append(out, cloud.Deviation{Text: "does not forward to the control plane " + t.address})
	}
	for _, t := range stale {
		out = append(out, cloud.Deviation{Text: fmt.Sprintf("forwards to %s:%d, which is no control plane", t.address, t.port)})
	}
	missing, _, err := e.missingZones(ctx, req, good)
	for _, s := range missing {
		out = append(out, cloud.Deviation{Text: "lacks the zone " + s.Zone + ", so it does not forward to the control planes there"})
	}
	return out, err
}

func (e *endpoint) targets(ctx context.Context, group string) ([]target, error) {
	out, err := read(ctx, e.calls, "list endpoint members", e.elb.DescribeTargetHealth, &elb.DescribeTargetHealthInput{TargetGroupArn: sdk.String(group)})
	if err != nil {
		return nil, err
	}
	var have []target
	for _, d := range out.TargetHealthDescriptions {
		if d.Target == nil {
			continue
		}
		t := target{address: sdk.ToString(d.Target.Id), port: sdk.ToInt32(d.Target.Port)}
		if d.TargetHealth != nil {
			t.state = d.TargetHealth.State
		}
		have = append(have, t)
	}
	return have, nil
}

// sortTargets divides the targets into wanted and stale ones, and returns the wanted ones that
// do not exist. A target that is draining counts as neither wanted nor stale.
func sortTargets(have []target, want []cloud.Member) (good, absent, stale []target) {
	for _, h := range have {
		switch {
		case h.draining():
		case slices.ContainsFunc(want, h.serves):
			good = append(good, h)
		default:
			stale = append(stale, h)
		}
	}
	for _, w := range want {
		if !slices.ContainsFunc(good, func(g target) bool { return g.serves(w) }) {
			absent = append(absent, target{address: w.Address, port: apiPort})
		}
	}
	return good, absent, stale
}

func descriptions(ts []target) []types.TargetDescription {
	var out []types.TargetDescription
	for _, t := range ts {
		out = append(out, types.TargetDescription{Id: sdk.String(t.address), Port: sdk.Int32(t.port)})
	}
	return out
}

func countHealthy(ts []target) (n int) {
	for _, t := range ts {
		if t.state == types.TargetHealthStateEnumHealthy {
			n++
		}
	}
	return n
}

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
