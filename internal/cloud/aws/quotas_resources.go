package aws

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
)

// resourceQuota limits, in a region, a kind of resource of which a cluster creates one.
type resourceQuota struct {
	name, service, code string
	// follows is the code of a quota that raises this one, too.
	follows string
	// refusal is the code of the error when it is used up.
	refusal string
	needed  func(cloud.InfrastructureSpec) bool
	list    func(*accountCheck, context.Context) ([]counted, error)
}

// counted is a resource that may count towards a quota. Those of EC2 have an owner and tags, those of load balancing only an ARN.
type counted struct {
	owner, arn string
	tags       map[string]string
}

// resourceQuotas are from the user guides of VPC and of Network Load Balancers, quotas.
var resourceQuotas = []resourceQuota{
	{"VPCs", "vpc", "L-F678F1CE", "", "VpcLimitExceeded", createsNetwork, (*accountCheck).countedVPCs},
	{"internet gateways", "vpc", "L-A4707A72", "L-F678F1CE", "InternetGatewayLimitExceeded", createsNetwork, (*accountCheck).countedGateways},
	{"Network Load Balancers", "elasticloadbalancing", "L-69A177A2", "", "TooManyLoadBalancers", createsEndpoint, (*accountCheck).countedBalancers},
	{"target groups", "elasticloadbalancing", "L-B22855CB", "", "TooManyTargetGroups", createsEndpoint, (*accountCheck).countedTargetGroups},
}

func createsNetwork(s cloud.InfrastructureSpec) bool  { return s.Existing == nil }
func createsEndpoint(s cloud.InfrastructureSpec) bool { return s.LoadBalancer != nil }

// checkResourceQuotas reports the quotas that leave no room for the cluster. It leaves out those that the credentials cannot read.
func (c *accountCheck) checkResourceQuotas(ctx context.Context, n cloud.Needs, accountID string) (out []cloud.AccountProblem, err error) {
	for _, q := range resourceQuotas {
		if n.Exists || !q.needed(n.Infrastructure) {
			continue
		}
		problems, err := c.checkResourceQuota(ctx, q, n, accountID)
		if err != nil && !notReadable(err) {
			return nil, err
		}
		out = append(out, problems...)
	}
	return out, nil
}

func (c *accountCheck) checkResourceQuota(ctx context.Context, q resourceQuota, n cloud.Needs, accountID string) ([]cloud.AccountProblem, error) {
	limit, known, err := c.limit(ctx, q.service, q.code)
	if !known {
		return nil, err
	}
	used, err := q.list(c, ctx)
	used = slices.DeleteFunc(used, func(r counted) bool { return r.owner != "" && r.owner != accountID }) // shared by another account
	if err != nil || len(used) < limit {
		return nil, err
	}
	if q.follows != "" {
		if raised, _, err := c.limit(ctx, q.service, q.follows); err != nil || len(used) < raised {
			return nil, err
		}
	}
	if has, err := c.hasOne(ctx, n, used); has || err != nil {
		return nil, err
	}
	return []cloud.AccountProblem{{
		Problem: fmt.Sprintf("the quota for %s in %s is %d, and %d are in use; the cluster needs one more", q.name, c.region, limit, len(used)),
		Remedy:  remedy.RaiseServiceQuota(c.region, q.service, q.code, len(used)+1),
	}}, nil
}

// hasOne reports whether one of the resources is the cluster's own, which then needs no other.
func (c *accountCheck) hasOne(ctx context.Context, n cloud.Needs, used []counted) (bool, error) {
	var all []map[string]string
	var arns []string
	for _, r := range used {
		if all = append(all, r.tags); strings.Contains(r.arn, "/ichor-") {
			arns = append(arns, r.arn)
		}
	}
	for part := range slices.Chunk(arns, 20) { // SDK, DescribeTags
		tags, err := c.tagsByARN(ctx, part)
		if err != nil {
			return false, err
		}
		all = slices.AppendSeq(all, maps.Values(tags))
	}
	return slices.ContainsFunc(all, func(tags map[string]string) bool { return belongsTo(n, tags) }), nil
}

// belongsTo reports whether Ichor has made a resource for the cluster. It goes by the name, since a spec has no uid.
func belongsTo(n cloud.Needs, tags map[string]string) bool {
	return tags[tagCluster] != "" && tags[clusterTag(n.Infrastructure.Owner.Cluster.Name)] != ""
}

func (c *accountCheck) countedVPCs(ctx context.Context) ([]counted, error) {
	in := &ec2.DescribeVpcsInput{}
	return pages(ctx, c.calls, "count VPCs", c.ec2.DescribeVpcs, in, &in.NextToken, func(page *ec2.DescribeVpcsOutput) (out []counted, next *string) {
		for _, v := range page.Vpcs {
			out = append(out, counted{owner: sdk.ToString(v.OwnerId), tags: tagMap(v.Tags)})
		}
		return out, page.NextToken
	})
}

func (c *accountCheck) countedGateways(ctx context.Context) ([]counted, error) {
	in := &ec2.DescribeInternetGatewaysInput{}
	return pages(ctx, c.calls, "count internet gateways", c.ec2.DescribeInternetGateways, in, &in.NextToken,
		func(page *ec2.DescribeInternetGatewaysOutput) (out []counted, next *string) {
			for _, g := range page.InternetGateways {
				out = append(out, counted{owner: sdk.ToString(g.OwnerId), tags: tagMap(g.Tags)})
			}
			return out, page.NextToken
		})
}

func (c *accountCheck) countedBalancers(ctx context.Context) ([]counted, error) {
	in := &elb.DescribeLoadBalancersInput{}
	return pages(ctx, c.calls, "count load balancers", c.elb.DescribeLoadBalancers, in, &in.Marker,
		func(page *elb.DescribeLoadBalancersOutput) (out []counted, next *string) {
			for _, b := range page.LoadBalancers {
				if b.Type == flavorNetwork {
					out = append(out, counted{arn: sdk.ToString(b.LoadBalancerArn)})
				}
			}
			return out, page.NextMarker
		})
}

func (c *accountCheck) countedTargetGroups(ctx context.Context) ([]counted, error) {
	in := &elb.DescribeTargetGroupsInput{}
	return pages(ctx, c.calls, "count target groups", c.elb.DescribeTargetGroups, in, &in.Marker,
		func(page *elb.DescribeTargetGroupsOutput) (out []counted, next *string) {
			for _, g := range page.TargetGroups {
				out = append(out, counted{arn: sdk.ToString(g.TargetGroupArn)})
			}
			return out, page.NextMarker
		})
}
