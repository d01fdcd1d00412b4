package ec2

import (
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

type vpc struct {
	ID      string     `xml:"vpcId"`
	Owner   string     `xml:"ownerId"`
	State   string     `xml:"state"`
	CIDR    string     `xml:"cidrBlock"` // the first of Ranges
	Ranges  []vpcRange `xml:"cidrBlockAssociationSet>item"`
	Tenancy string     `xml:"instanceTenancy"`
	Default bool       `xml:"isDefault"`
	Tags    []tag      `xml:"tagSet>item"`
}

type vpcRange struct {
	CIDR  string `xml:"cidrBlock"`
	State string `xml:"cidrBlockState>state"`
}

func (a *api) vpc(v account.VPC) vpc {
	out := vpc{ID: v.ID, Owner: account.AccountID, State: "available", CIDR: v.CIDR.String(), Tenancy: "default", Tags: a.tagsOf(v.ID)}
	for _, r := range append([]netip.Prefix{v.CIDR}, v.More...) {
		out.Ranges = append(out.Ranges, vpcRange{r.String(), "associated"})
	}
	return out
}

var byVPC = kind[account.VPC]{
	prefix: "vpc", code: "InvalidVpcID.NotFound", missing: "The vpc ID '%s' does not exist",
	ids: "VpcId", set: "vpcSet",
	id: func(v account.VPC) string { return v.ID },
	fields: func(v account.VPC) fields {
		return fields{
			"vpc-id": one(v.ID), "cidr": one(v.CIDR.String()), "cidr-block": one(v.CIDR.String()), "state": one("available"),
			"is-default": one("false"), "owner-id": one(account.AccountID),
		}
	},
}

type gateway struct {
	ID          string       `xml:"internetGatewayId"`
	Owner       string       `xml:"ownerId"`
	Attachments []attachment `xml:"attachmentSet>item"`
	Tags        []tag        `xml:"tagSet>item"`
}

type attachment struct {
	VPC   string `xml:"vpcId"`
	State string `xml:"state"`
}

func (a *api) gateway(g account.InternetGateway) gateway {
	out := gateway{ID: g.ID, Owner: account.AccountID, Tags: a.tagsOf(g.ID)}
	if g.VPC != "" {
		out.Attachments = []attachment{{g.VPC, "available"}}
	}
	return out
}

var byGateway = kind[account.InternetGateway]{
	prefix: "igw", code: "InvalidInternetGatewayID.NotFound", missing: "The internetGateway ID '%s' does not exist",
	ids: "InternetGatewayId", set: "internetGatewaySet",
	id: func(g account.InternetGateway) string { return g.ID },
	fields: func(g account.InternetGateway) fields {
		return fields{
			"internet-gateway-id": one(g.ID), "attachment.vpc-id": one(g.VPC), "attachment.state": one(ifElse(g.VPC != "", "available", "")),
			"owner-id": one(account.AccountID),
		}
	},
}

func (a *api) network(to map[string]query.Action) {
	on(a, to, "CreateVpc", func(v account.View, in struct {
		CidrBlock        string
		TagSpecification []tagSpec
	},
	) (any, error) {
		tags, err := tagsFor(in.TagSpecification, "vpc")
		if err != nil {
			return nil, err
		}
		made, err := v.CreateVPC(in.CidrBlock, tags)
		return struct {
			VPC vpc `xml:"vpc"`
		}{a.vpc(made)}, err
	})
	describe(a, to, "DescribeVpcs", byVPC, account.View.VPCs, a.vpc)
	on(a, to, "ModifyVpcAttribute", func(v account.View, in struct {
		VpcID              string                `query:"VpcId"`
		EnableDNSSupport   *struct{ Value bool } `query:"EnableDnsSupport"`
		EnableDNSHostnames *struct{ Value bool } `query:"EnableDnsHostnames"`
	},
	) (done, error) {
		var a account.VPCAttribute
		if in.EnableDNSSupport != nil {
			a.DNSSupport = &in.EnableDNSSupport.Value
		}
		if in.EnableDNSHostnames != nil {
			a.DNSHostnames = &in.EnableDNSHostnames.Value
		}
		return ok(v.ModifyVPC(in.VpcID, a))
	})
	on(a, to, "DescribeVpcAttribute", a.vpcAttribute)
	byID(a, to, "DeleteVpc", "VpcId", account.View.DeleteVPC)
	a.gateways(to)
	a.subnets(to)
	a.routes(to)
}

type vpcAttributeOut struct {
	VPC       string `xml:"vpcId"`
	Support   *flag  `xml:"enableDnsSupport"`
	Hostnames *flag  `xml:"enableDnsHostnames"`
}

type flag struct {
	Value bool `xml:"value"`
}

func (a *api) vpcAttribute(v account.View, in struct {
	VpcID     string `query:"VpcId"`
	Attribute string
},
) (vpcAttributeOut, error) {
	chosen, err := choose(a, v.VPCs(), byVPC, []string{in.VpcID}, nil)
	if err != nil {
		return vpcAttributeOut{}, err
	}
	out := vpcAttributeOut{VPC: in.VpcID}
	switch in.Attribute {
	case "enableDnsSupport":
		out.Support = &flag{chosen[0].DNSSupport}
	case "enableDnsHostnames":
		out.Hostnames = &flag{chosen[0].DNSHostname}
	default:
		return out, query.Refuse("InvalidParameterValue", "Value (%s) for parameter attribute is invalid.", in.Attribute)
	}
	return out, nil
}

func (a *api) gateways(to map[string]query.Action) {
	type pair struct {
		GatewayID string `query:"InternetGatewayId"`
		VpcID     string `query:"VpcId"`
	}
	on(a, to, "CreateInternetGateway", func(v account.View, in struct{ TagSpecification []tagSpec }) (any, error) {
		tags, err := tagsFor(in.TagSpecification, "internet-gateway")
		if err != nil {
			return nil, err
		}
		if n := a.account.Settings().VPCs; n > 0 && len(a.account.Consistent().InternetGateways()) >= n {
			return nil, query.Refuse("InternetGatewayLimitExceeded", "The maximum number of internet gateways has been reached.")
		}
		return struct {
			Gateway gateway `xml:"internetGateway"`
		}{a.gateway(v.CreateInternetGateway(tags))}, nil
	})
	describe(a, to, "DescribeInternetGateways", byGateway, account.View.InternetGateways, a.gateway)
	on(a, to, "AttachInternetGateway", func(v account.View, in pair) (done, error) {
		return ok(v.AttachInternetGateway(in.GatewayID, in.VpcID))
	})
	on(a, to, "DetachInternetGateway", func(v account.View, in pair) (done, error) {
		return ok(v.DetachInternetGateway(in.GatewayID, in.VpcID))
	})
	byID(a, to, "DeleteInternetGateway", "InternetGatewayId", account.View.DeleteInternetGateway)
}
