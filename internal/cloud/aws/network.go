package aws

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// defaultDestination is that of a default route.
const defaultDestination = "0.0.0.0/0"

// network makes the networks of clusters and the security groups of their nodes.
type network struct{ *account }

// vpcs give DNS host names, by which load balancers and nodes are reached.
func (n *network) vpcs() kind {
	convert := func(v *types.Vpc) item {
		return item{
			ID: sdk.ToString(v.VpcId), Name: tagMap(v.Tags)[tagName], Tags: tagMap(v.Tags),
			State: string(v.State), Ready: v.State == types.VpcStateAvailable,
			Attributes: []tag{{Key: attrCIDR, Value: sdk.ToString(v.CidrBlock)}},
		}
	}
	k := ec2Kind(kindVPC, "", func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeVpcsInput{VpcIds: ids, Filters: f}
		return pages(ctx, n.calls, op, n.ec2.DescribeVpcs, in, &in.NextToken, func(out *ec2.DescribeVpcsOutput) ([]item, *string) {
			return seen(n.existence, out.Vpcs, convert), out.NextToken
		})
	})
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		out, err := create(ctx, n.calls, req, sendBy, n.ec2.CreateVpc, &ec2.CreateVpcInput{
			CidrBlock: sdk.String(req.Step.Param(paramCIDR)), TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeVpc, tags)},
		})
		if err != nil {
			return item{}, err
		}
		return created(out.Vpc, convert), nil
	}
	k.Reconcile = func(ctx context.Context, _ cloud.EnsureResourceRequest, i *item) error {
		if named, err := n.givesHostNames(ctx, i); named || err != nil {
			return err
		}
		i.Fresh = false
		return change(ctx, n.calls, "enable host names in vpc", n.ec2.ModifyVpcAttribute, &ec2.ModifyVpcAttributeInput{
			VpcId: sdk.String(i.ID), EnableDnsHostnames: &types.AttributeBooleanValue{Value: sdk.Bool(true)},
		})
	}
	k.Compare = n.compareVPC
	k.Remove = func(ctx context.Context, i *item) error {
		return remove(ctx, n.calls, kindVPC, n.ec2.DeleteVpc, &ec2.DeleteVpcInput{VpcId: sdk.String(i.ID)})
	}
	return k
}

// givesHostNames reports whether a VPC gives host names to instances. A new one does not.
func (n *network) givesHostNames(ctx context.Context, vpc *item) (bool, error) {
	if vpc.Fresh {
		return false, nil
	}
	now, err := read(ctx, n.calls, "read vpc", n.ec2.DescribeVpcAttribute, &ec2.DescribeVpcAttributeInput{
		VpcId: sdk.String(vpc.ID), Attribute: types.VpcAttributeNameEnableDnsHostnames,
	})
	if fault.Is(err, fault.NotFound) {
		return false, n.existence.Missing("read vpc", vpc.ID)
	}
	return err == nil && now.EnableDnsHostnames != nil && sdk.ToBool(now.EnableDnsHostnames.Value), err
}

// gateways are attached to their VPC.
func (n *network) gateways() kind {
	convert := func(g *types.InternetGateway) item {
		it := item{ID: sdk.ToString(g.InternetGatewayId), Name: tagMap(g.Tags)[tagName], Tags: tagMap(g.Tags), State: "detached"}
		for _, a := range g.Attachments {
			it.Parent, it.State = sdk.ToString(a.VpcId), string(a.State)
			// The API answers "available", its documentation has "attached".
			it.Ready = a.State == "available" || a.State == types.AttachmentStatusAttached
		}
		return it
	}
	k := ec2Kind(kindGateway, kindVPC, func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: ids, Filters: f}
		return pages(ctx, n.calls, op, n.ec2.DescribeInternetGateways, in, &in.NextToken, func(out *ec2.DescribeInternetGatewaysOutput) ([]item, *string) {
			return seen(n.existence, out.InternetGateways, convert), out.NextToken
		})
	})
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		out, err := create(ctx, n.calls, req, sendBy, n.ec2.CreateInternetGateway, &ec2.CreateInternetGatewayInput{
			TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeInternetGateway, tags)},
		})
		if err != nil {
			return item{}, err
		}
		return created(out.InternetGateway, convert), nil
	}
	k.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		vpc, err := req.Need(kindVPC)
		if err != nil || i.Parent != "" {
			return err
		}
		err = change(ctx, n.calls, "attach internet-gateway", n.ec2.AttachInternetGateway, &ec2.AttachInternetGatewayInput{
			InternetGatewayId: sdk.String(i.ID), VpcId: sdk.String(vpc),
		})
		if codeOf(err) == "InvalidParameterValue" {
			return n.explainOtherGateway(ctx, req, vpc, i.ID, err)
		}
		if err == nil {
			i.Parent, i.Ready, i.State = vpc, true, string(types.AttachmentStatusAttached)
		}
		return err
	}
	k.Compare = n.compareGateway
	k.Remove = func(ctx context.Context, i *item) error {
		if i.Parent != "" {
			err := remove(ctx, n.calls, kindGateway, n.ec2.DetachInternetGateway, &ec2.DetachInternetGatewayInput{
				InternetGatewayId: sdk.String(i.ID), VpcId: sdk.String(i.Parent),
			})
			if err != nil && codeOf(err) != "Gateway.NotAttached" {
				return err
			}
		}
		return remove(ctx, n.calls, kindGateway, n.ec2.DeleteInternetGateway, &ec2.DeleteInternetGatewayInput{InternetGatewayId: sdk.String(i.ID)})
	}
	return k
}

// routeTables have a default route to the internet gateway. Subnets associate themselves.
func (n *network) routeTables() kind {
	convert := func(t *types.RouteTable) item {
		return item{
			ID: sdk.ToString(t.RouteTableId), Name: tagMap(t.Tags)[tagName], Parent: sdk.ToString(t.VpcId), Tags: tagMap(t.Tags),
			Detail: settings{routes: t.Routes, associations: t.Associations}, Ready: defaultRoute(t.Routes) != "",
		}
	}
	k := ec2Kind(kindRouteTable, kindVPC, func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeRouteTablesInput{RouteTableIds: ids, Filters: f}
		return pages(ctx, n.calls, op, n.ec2.DescribeRouteTables, in, &in.NextToken, func(out *ec2.DescribeRouteTablesOutput) ([]item, *string) {
			return seen(n.existence, out.RouteTables, convert), out.NextToken
		})
	})
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		vpc, err := req.Need(kindVPC)
		if err != nil {
			return item{}, err
		}
		out, err := create(ctx, n.calls, req, sendBy, n.ec2.CreateRouteTable, &ec2.CreateRouteTableInput{
			VpcId: sdk.String(vpc), TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeRouteTable, tags)},
		})
		if err != nil {
			return item{}, err
		}
		return created(out.RouteTable, convert), nil
	}
	k.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		gateway, err := req.Need(kindGateway)
		if err != nil {
			return err
		}
		switch has := defaultRoute(i.Detail.routes); has {
		case gateway:
			return nil
		case "":
		default:
			return fault.New(fault.Conflict, "read "+req.Step.Title, "its default route leads to %s instead of %s; delete that route", has, gateway)
		}
		err = change(ctx, n.calls, "route to the internet", n.ec2.CreateRoute, &ec2.CreateRouteInput{
			RouteTableId: sdk.String(i.ID), DestinationCidrBlock: sdk.String(defaultDestination), GatewayId: sdk.String(gateway),
		})
		if err == nil {
			i.Ready = true
		}
		return err
	}
	k.Compare = compareRouteTable
	k.Remove = func(ctx context.Context, i *item) error {
		for _, a := range i.Detail.associations {
			if sdk.ToBool(a.Main) {
				continue
			}
			err := remove(ctx, n.calls, kindRouteTable, n.ec2.DisassociateRouteTable,
				&ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId})
			if err != nil && codeOf(err) != "InvalidAssociationID.NotFound" {
				return err
			}
		}
		return remove(ctx, n.calls, kindRouteTable, n.ec2.DeleteRouteTable, &ec2.DeleteRouteTableInput{RouteTableId: sdk.String(i.ID)})
	}
	return k
}

// defaultRoute returns the target of the default route, "" if there is no such route.
func defaultRoute(routes []types.Route) string {
	for _, r := range routes {
		if sdk.ToString(r.DestinationCidrBlock) == defaultDestination {
			target := cmp.Or(r.GatewayId, r.NatGatewayId, r.TransitGatewayId, r.NetworkInterfaceId, r.VpcPeeringConnectionId)
			return cmp.Or(sdk.ToString(target), "something else")
		}
	}
	return ""
}

func isInternetGateway(id string) bool { return strings.HasPrefix(id, "igw-") }

// defaultRouteOf returns the gateway of a subnet's default route, "" if it has none or the gateway is gone. The route is
// in the table that is associated with the subnet, or else in the main table of its VPC.
func (n *network) defaultRouteOf(ctx context.Context, subnet cloud.Resource) (string, error) {
	const op = "read the routes of subnet"
	for _, filters := range [][]types.Filter{
		{filter("association.subnet-id", subnet.ID)},
		{filter("vpc-id", subnet.Parent), filter("association.main", "true")},
	} {
		tables, err := n.tablesWith(ctx, op, filters...)
		if err != nil {
			return "", err
		}
		if len(tables) > 0 {
			return defaultRoute(slices.DeleteFunc(tables[0].Routes, func(r types.Route) bool { return r.State == types.RouteStateBlackhole })), nil
		}
	}
	return "", fault.New(fault.NotYet, op, "no route table of %s is visible", subnet.ID)
}

// tablesWith reads the route tables that match filters, also foreign ones.
func (n *network) tablesWith(ctx context.Context, op string, filters ...types.Filter) ([]types.RouteTable, error) {
	in := &ec2.DescribeRouteTablesInput{Filters: filters}
	return pages(ctx, n.calls, op, n.ec2.DescribeRouteTables, in, &in.NextToken, func(out *ec2.DescribeRouteTablesOutput) ([]types.RouteTable, *string) {
		return out.RouteTables, out.NextToken
	})
}

// subnets give public addresses to the instances that are launched in them.
func (n *network) subnets() kind {
	convert := func(s *types.Subnet) item {
		return item{
			ID: sdk.ToString(s.SubnetId), Name: tagMap(s.Tags)[tagName], Zone: sdk.ToString(s.AvailabilityZone),
			Parent: sdk.ToString(s.VpcId), Tags: tagMap(s.Tags), Detail: settings{public: sdk.ToBool(s.MapPublicIpOnLaunch)},
			State: string(s.State), Ready: s.State == types.SubnetStateAvailable,
			Attributes: []tag{{Key: attrCIDR, Value: sdk.ToString(s.CidrBlock)}},
		}
	}
	k := ec2Kind(kindSubnet, kindVPC, func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeSubnetsInput{SubnetIds: ids, Filters: f}
		return pages(ctx, n.calls, op, n.ec2.DescribeSubnets, in, &in.NextToken, func(out *ec2.DescribeSubnetsOutput) ([]item, *string) {
			return seen(n.existence, out.Subnets, convert), out.NextToken
		})
	})
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		vpc, err := req.Need(kindVPC)
		if err != nil {
			return item{}, err
		}
		out, err := create(ctx, n.calls, req, sendBy, n.ec2.CreateSubnet, &ec2.CreateSubnetInput{
			VpcId: sdk.String(vpc), CidrBlock: sdk.String(req.Step.Param(paramCIDR)), AvailabilityZone: optional(req.Step.Param(paramZone)),
			TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeSubnet, tags)},
		})
		if err != nil {
			return item{}, err
		}
		return created(out.Subnet, convert), nil
	}
	k.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		if !i.Detail.public {
			err := change(ctx, n.calls, "enable public addresses in subnet", n.ec2.ModifySubnetAttribute, &ec2.ModifySubnetAttributeInput{
				SubnetId: sdk.String(i.ID), MapPublicIpOnLaunch: &types.AttributeBooleanValue{Value: sdk.Bool(true)},
			})
			if err != nil {
				return err
			}
		}
		return n.associate(ctx, req, i)
	}
	k.Compare = n.compareSubnet
	k.Remove = func(ctx context.Context, i *item) error {
		return remove(ctx, n.calls, kindSubnet, n.ec2.DeleteSubnet, &ec2.DeleteSubnetInput{SubnetId: sdk.String(i.ID)})
	}
	return k
}

// associate makes a subnet use the cluster's route table. A new subnet has no association, so
// the table is not read for it: it may be new, too, and not visible yet.
func (n *network) associate(ctx context.Context, req cloud.EnsureResourceRequest, subnet *item) error {
	id, err := req.Need(kindRouteTable)
	if err != nil {
		return err
	}
	if !subnet.Fresh {
		if done, err := n.associated(ctx, id, subnet.ID); done || err != nil {
			return err
		}
	}
	subnet.Fresh = false
	return change(ctx, n.calls, "associate route-table", n.ec2.AssociateRouteTable, &ec2.AssociateRouteTableInput{
		RouteTableId: sdk.String(id), SubnetId: sdk.String(subnet.ID),
	})
}

// associated reports whether a subnet uses a route table.
func (n *network) associated(ctx context.Context, id, subnet string) (bool, error) {
	table, err := n.routeTables().Get(ctx, id)
	if fault.Is(err, fault.NotFound) {
		return false, n.existence.Missing("read "+kindRouteTable, id)
	}
	return slices.ContainsFunc(table.Detail.associations, func(a types.RouteTableAssociation) bool { return sdk.ToString(a.SubnetId) == subnet }), err
}
