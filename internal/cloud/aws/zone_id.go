package aws

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// zoneIDLabel is where the cloud controller writes the id of a node's zone (cloud-provider-aws, LabelZoneID).
const zoneIDLabel = "topology.k8s.aws/zone-id"

// AccountLabels implements cloud.AccountLabels. Each account has its own names for the ids of zones. Any subnet of the zone
// tells the id, and reading subnets is a right that the policies of all releases have.
func (a *account) AccountLabels(ctx context.Context, zone string) ([]cluster.Tag, error) {
	in := &ec2.DescribeSubnetsInput{Filters: []types.Filter{filter("availability-zone", zone)}}
	found, err := pages(ctx, a.calls, "read the id of zone "+zone, a.ec2.DescribeSubnets, in, &in.NextToken,
		func(out *ec2.DescribeSubnetsOutput) ([]types.Subnet, *string) { return out.Subnets, out.NextToken })
	if err != nil && !fault.Is(err, fault.Unauthorized) {
		return nil, err
	}
	if len(found) == 0 {
		return nil, nil
	}
	return []cluster.Tag{{Key: zoneIDLabel, Value: sdk.ToString(found[0].AvailabilityZoneId)}}, nil
}
