package aws

import (
	"context"
	"fmt"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
)

// thenApply ends the remedy for something that another owner has put in the place of the cluster's.
func thenApply(first remedy.Remedy) remedy.Remedy {
	return first + ", then: " + remedy.CorrectDrift(remedy.File)
}

func (n *network) compareVPC(ctx context.Context, _ cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
	if named, err := n.givesHostNames(ctx, i); named || err != nil {
		return nil, err
	}
	return []cloud.Deviation{{Text: "gives no DNS host names"}}, nil
}

func (n *network) compareGateway(ctx context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
	vpc := cloud.IDOf(req.Have, kindVPC)
	switch {
	case vpc == "" || i.Parent == vpc:
		return nil, nil
	case i.Parent != "":
		return []cloud.Deviation{{Text: "is attached to the VPC " + i.Parent, ByHand: thenApply(remedy.DetachGateway(i.ID, i.Parent))}}, nil
	}
	other, err := n.foreignGateway(ctx, req.Owner, vpc)
	if other != "" {
		return []cloud.Deviation{{Text: "is detached, and the VPC has the gateway " + other, ByHand: thenApply(remedy.DetachGateway(other, vpc))}}, nil
	}
	if err != nil {
		return nil, err
	}
	return []cloud.Deviation{{Text: "is detached from the VPC"}}, nil
}

// foreignGateway returns the gateway of a VPC, if one is visible and lacks the cluster's tag.
func (n *network) foreignGateway(ctx context.Context, owner cloud.Owner, vpc string) (string, error) {
	out, err := read(ctx, n.calls, "read the gateway of vpc", n.ec2.DescribeInternetGateways,
		&ec2.DescribeInternetGatewaysInput{Filters: []types.Filter{filter("attachment.vpc-id", vpc)}})
	if err != nil || len(out.InternetGateways) == 0 || tagMap(out.InternetGateways[0].Tags)[tagCluster] == owner.Cluster.UID {
		return "", err
	}
	return sdk.ToString(out.InternetGateways[0].InternetGatewayId), nil
}

// explainOtherGateway returns the error for a VPC that has another gateway than own. A foreign one stays, so that error is final.
// In a new VPC it may be a duplicate whose tags are not visible yet, and which a later call deletes.
func (n *network) explainOtherGateway(ctx context.Context, req cloud.EnsureResourceRequest, vpc, own string, refusal error) error {
	if v, err := n.vpcs().Get(ctx, vpc); err == nil && time.Since(v.CreatedAt) > n.calls.Waits.AbsenceWindow {
		if other, _ := n.foreignGateway(ctx, req.Owner, vpc); other != "" { // without an answer the call is repeated
			return fault.New(fault.Invalid, "attach internet-gateway", "the VPC has the gateway %s, which is not the cluster's; %s",
				other, thenApply(remedy.DetachGateway(other, vpc)))
		}
	}
	return fault.New(fault.Conflict, "", "%v; if the other gateway is not Ichor's, detach it and attach %s", refusal, own)
}

func compareRouteTable(_ context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
	switch has := defaultRoute(i.Detail.routes); has {
	case "":
		return []cloud.Deviation{{Text: "has no route to the internet"}}, nil
	case cloud.IDOf(req.Have, kindGateway):
		return nil, nil
	default:
		return []cloud.Deviation{{Text: fmt.Sprintf("routes %s to %s", defaultDestination, has), ByHand: thenApply(remedy.DeleteRoute())}}, nil
	}
}

func (n *network) compareSubnet(ctx context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
	tables, err := n.tablesWith(ctx, "read the routes of subnet", filter("association.subnet-id", i.ID))
	if err != nil {
		return nil, err
	}
	var out []cloud.Deviation
	if len(tables) == 0 {
		out = append(out, cloud.Deviation{Text: "does not use the cluster's route table"})
	} else if has := sdk.ToString(tables[0].RouteTableId); has != cloud.IDOf(req.Have, kindRouteTable) {
		// No setting of the subnet can be corrected meanwhile.
		return []cloud.Deviation{{Text: "uses the route table " + has, ByHand: thenApply(remedy.RemoveAssociation())}}, nil
	}
	if !i.Detail.public {
		out = append(out, cloud.Deviation{Text: "gives no public addresses"})
	}
	return out, nil
}
