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
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// tagVolumeName has the name of the PersistentVolume for which the EBS CSI driver made a volume.
const tagVolumeName = "CSIVolumeName"

// maxFilterValues is the number of values that the filters of one request may have (EC2 API, filtering).
const maxFilterValues = 200

// Controllers implements cloud.Cleaner.
func (*Provider) Controllers() cluster.Controllers {
	return cluster.Controllers{VolumeDriver: "ebs.csi.aws.com", InTreeEBS: true}
}

// FindVolumes implements cloud.Cleaner.
func (p *Provider) FindVolumes(ctx context.Context, listed []cluster.VolumeObject) ([]cluster.ControllerResource, error) {
	ctx = httpcall.WithReadRetries(ctx)
	var out []cluster.ControllerResource
	listed = slices.DeleteFunc(slices.Clone(listed), func(v cluster.VolumeObject) bool { return !plausibleID(v.Handle) })
	for some := range slices.Chunk(listed, maxFilterValues) {
		var ids []string
		for _, v := range some {
			ids = append(ids, v.Handle)
		}
		// With VolumeIds, one that does not exist would fail the request.
		in := &ec2.DescribeVolumesInput{Filters: []types.Filter{filter("volume-id", ids...)}}
		found, err := pages(ctx, p.calls, "list volumes", p.ec2.DescribeVolumes, in, &in.NextToken,
			func(out *ec2.DescribeVolumesOutput) ([]types.Volume, *string) { return out.Volumes, out.NextToken })
		if err != nil {
			return nil, err
		}
		for _, l := range some {
			for _, v := range found {
				if sdk.ToString(v.VolumeId) == l.Handle && v.State != types.VolumeStateDeleting && v.State != types.VolumeStateDeleted {
					out = append(out, cloud.ConfirmVolume(l, tagMap(v.Tags)[tagVolumeName], len(v.Attachments) > 0))
				}
			}
		}
	}
	return out, nil
}

// DeleteMade implements cloud.Cleaner. The error is Unauthorized, naming the action, without the rights of aws-iam-delete-policy.json,
// and Unsafe for a load balancer with deletion protection.
func (p *Provider) DeleteMade(ctx context.Context, owner cloud.Owner, r cluster.ControllerResource) error {
	what, id := r.String(), sdk.String(r.ID)
	var action string
	var err error
	switch r.Kind {
	case kindClassic:
		action, err = "elasticloadbalancing:DeleteLoadBalancer", p.deleteClassic(ctx, what, r.ID)
	case kindLoadBalancer:
		action = "elasticloadbalancing:DeleteLoadBalancer"
		err = remove(ctx, p.calls, what, p.elb.DeleteLoadBalancer, &elb.DeleteLoadBalancerInput{LoadBalancerArn: id})
	case kindTargetGroup:
		action = "elasticloadbalancing:DeleteTargetGroup"
		err = remove(ctx, p.calls, what, p.elb.DeleteTargetGroup, &elb.DeleteTargetGroupInput{TargetGroupArn: id})
	case kindSecurityGroup:
		if err := p.revokeFromNodes(ctx, owner, r.ID); err != nil {
			return err
		}
		action, err = "ec2:DeleteSecurityGroup", remove(ctx, p.calls, what, p.ec2.DeleteSecurityGroup, &ec2.DeleteSecurityGroupInput{GroupId: id})
	case cluster.ResourceKindVolume:
		action, err = "ec2:DeleteVolume", remove(ctx, p.calls, what, p.ec2.DeleteVolume, &ec2.DeleteVolumeInput{VolumeId: id})
	default:
		return fault.New(fault.Internal, "delete "+what, "controllers make nothing of this kind")
	}
	if code := codeOf(err); code == "AccessDenied" || code == "UnauthorizedOperation" {
		return &fault.Error{
			Kind: fault.Unauthorized, Op: "delete " + what, Code: code,
			Message: "the credentials lack the permission " + action + "; attach the policy in docs/reference/aws-iam-delete-policy.json to their user or role",
		}
	}
	return err
}

// revokeFromNodes removes the rules by which a controller has let a security group reach the nodes. They keep that group in use.
func (p *Provider) revokeFromNodes(ctx context.Context, owner cloud.Owner, group string) error {
	own, err := p.endpoint.network.securityGroups().List(ctx, owner)
	if err != nil {
		return err
	}
	for _, g := range own {
		if rules := rulesFrom(g.Detail.rules, group); len(rules) > 0 {
			in := &ec2.RevokeSecurityGroupIngressInput{GroupId: sdk.String(g.ID), IpPermissions: rules}
			if err := change(ctx, p.calls, "close ports of security-group", p.ec2.RevokeSecurityGroupIngress, in); err != nil {
				return err
			}
		}
	}
	return nil
}

// rulesFrom returns the parts of rules that admit a security group.
func rulesFrom(rules []types.IpPermission, group string) []types.IpPermission {
	var out []types.IpPermission
	for _, r := range rules {
		if slices.ContainsFunc(r.UserIdGroupPairs, func(p types.UserIdGroupPair) bool { return sdk.ToString(p.GroupId) == group }) {
			out = append(out, types.IpPermission{
				IpProtocol: r.IpProtocol, FromPort: r.FromPort, ToPort: r.ToPort, UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: sdk.String(group)}},
			})
		}
	}
	return out
}
