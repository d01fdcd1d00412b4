package aws

import (
	"context"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// maxTagged is the number of resources whose tags one request reads (Elastic Load Balancing, DescribeTags).
const maxTagged = 20

// balancerParts lists the load balancers, target groups and security groups in some VPCs, in this order, without the owner's endpoint.
func (a *account) balancerParts(ctx context.Context, owner cloud.Owner, vpcs []string) ([]balancerPart, error) {
	var out []balancerPart
	for _, k := range []struct {
		list func(context.Context) ([]balancerPart, error)
		tags func(context.Context, []string) (map[string]map[string]string, error)
	}{{a.allClassic, a.classicTags}, {a.allBalancers, a.tagsByARN}, {a.allTargetGroups, a.tagsByARN}} {
		found, err := k.list(ctx)
		if err != nil {
			return nil, err
		}
		found = slices.DeleteFunc(found, func(b balancerPart) bool {
			return !slices.Contains(vpcs, b.vpc) || b.name == endpointName(owner.Cluster.UID)
		})
		for some := range slices.Chunk(found, maxTagged) {
			var ids []string
			for _, b := range some {
				ids = append(ids, b.id)
			}
			tags, err := k.tags(ctx, ids)
			if fault.Is(err, fault.NotFound) {
				return nil, fault.New(fault.NotYet, "list load balancers", "one was deleted meanwhile: %v", err)
			}
			if err != nil {
				return nil, err
			}
			for _, b := range some {
				b.tags = tags[b.id]
				out = append(out, b)
			}
		}
	}
	in := &ec2.DescribeSecurityGroupsInput{Filters: []types.Filter{filter("vpc-id", vpcs...)}}
	groups, err := pages(ctx, a.calls, "list security groups", a.ec2.DescribeSecurityGroups, in, &in.NextToken,
		func(out *ec2.DescribeSecurityGroupsOutput) ([]types.SecurityGroup, *string) {
			return out.SecurityGroups, out.NextToken
		})
	for _, g := range groups {
		group := balancerPart{
			kind: kindSecurityGroup, id: sdk.ToString(g.GroupId), name: sdk.ToString(g.GroupName), tags: tagMap(g.Tags), rules: g.IpPermissions,
		}
		for _, b := range out {
			if slices.Contains(b.groups, group.id) {
				group.users = append(group.users, b.id)
			}
		}
		out = append(out, group)
	}
	return out, err
}

func (a *account) allBalancers(ctx context.Context) ([]balancerPart, error) {
	in := &elb.DescribeLoadBalancersInput{}
	return pages(ctx, a.calls, "list load balancers", a.elb.DescribeLoadBalancers, in, &in.Marker,
		func(page *elb.DescribeLoadBalancersOutput) (out []balancerPart, next *string) {
			for _, b := range page.LoadBalancers {
				out = append(out, balancerPart{
					kind: kindLoadBalancer, id: sdk.ToString(b.LoadBalancerArn), name: sdk.ToString(b.LoadBalancerName), vpc: sdk.ToString(b.VpcId),
					host: sdk.ToString(b.DNSName), groups: b.SecurityGroups,
				})
			}
			return out, page.NextMarker
		})
}

func (a *account) allTargetGroups(ctx context.Context) ([]balancerPart, error) {
	in := &elb.DescribeTargetGroupsInput{}
	return pages(ctx, a.calls, "list target groups", a.elb.DescribeTargetGroups, in, &in.Marker,
		func(page *elb.DescribeTargetGroupsOutput) (out []balancerPart, next *string) {
			for _, g := range page.TargetGroups {
				out = append(out, balancerPart{
					kind: kindTargetGroup, id: sdk.ToString(g.TargetGroupArn), name: sdk.ToString(g.TargetGroupName), vpc: sdk.ToString(g.VpcId),
					users: g.LoadBalancerArns,
				})
			}
			return out, page.NextMarker
		})
}

// tagsByARN reads the tags of load balancers and target groups.
func (a *account) tagsByARN(ctx context.Context, arns []string) (map[string]map[string]string, error) {
	answer, err := read(ctx, a.calls, "read tags of load balancers", a.elb.DescribeTags, &elb.DescribeTagsInput{ResourceArns: arns})
	if err != nil {
		return nil, err
	}
	out := map[string]map[string]string{}
	for _, d := range answer.TagDescriptions {
		tags := map[string]string{}
		for _, t := range d.Tags {
			tags[sdk.ToString(t.Key)] = sdk.ToString(t.Value)
		}
		out[sdk.ToString(d.ResourceArn)] = tags
	}
	return out, nil
}
