//go:build systems

package cloud

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// privateNetwork is a network of the user.
type privateNetwork struct {
	existing cluster.ExistingNetwork
	// public are the subnets for a public load balancer, where it needs some.
	public []cluster.PublicSubnet
	addNAT func()
}

// ownNetwork creates a network without NAT through the cloud's API.
func ownNetwork(s *e2e.System) privateNetwork {
	if s.Provider.Name == "aws" {
		return ownVPC(s)
	}
	type obj = map[string]any
	post := func(path string, body obj) string {
		var made struct{ UUID string }
		if err := s.Cloud(s.T.Context(), http.MethodPost, "v1/"+path, body, &made); err != nil {
			s.T.Fatal(err)
		}
		return made.UUID
	}
	const cidr, gateway = "10.200.0.0/24", "10.200.0.1"
	network := post("networks", obj{"name": "own", "zone": s.Provider.Zones[0], "auto_create_ipv4_subnet": false})
	subnet := post("subnets", obj{"network": network, "cidr": cidr, "gateway_address": gateway})
	return privateNetwork{existing: cluster.ExistingNetwork{Network: network, Subnet: subnet, CIDR: cidr}, addNAT: func() {
		router := post("routers", obj{"name": "nat", "zone": s.Provider.Zones[0], "internet_gateway": true})
		post("routers/"+router+"/interfaces", obj{"network": network, "addresses": []obj{{"subnet": subnet, "address": gateway}}})
	}}
}

// ownVPC has a private and a public subnet in each zone.
func ownVPC(s *e2e.System) privateNetwork {
	// ask repeats a request until the resources that it names are visible, and returns the id of what it has made.
	ask := func(action string, pairs ...string) string {
		params := url.Values{}
		for i := 0; i < len(pairs); i += 2 {
			params.Set(pairs[i], pairs[i+1])
		}
		var made struct {
			VPC     string `xml:"vpc>vpcId"`
			Subnet  string `xml:"subnet>subnetId"`
			Table   string `xml:"routeTable>routeTableId"`
			Gateway string `xml:"internetGateway>internetGatewayId"`
		}
		stack.Eventually(s.T, action, func(ctx context.Context) error {
			body, err := s.EC2(ctx, action, params)
			if err != nil {
				return err
			}
			return xml.Unmarshal(body, &made)
		})
		return made.VPC + made.Subnet + made.Table + made.Gateway
	}
	vpc, gateway := ask("CreateVpc", "CidrBlock", "10.200.0.0/17"), ask("CreateInternetGateway")
	ask("AttachInternetGateway", "VpcId", vpc, "InternetGatewayId", gateway)
	private, public := ask("CreateRouteTable", "VpcId", vpc), ask("CreateRouteTable", "VpcId", vpc)
	ask("CreateRoute", "RouteTableId", public, "DestinationCidrBlock", "0.0.0.0/0", "GatewayId", gateway)
	subnet := func(zone, cidr, table string) string {
		id := ask("CreateSubnet", "VpcId", vpc, "CidrBlock", cidr, "AvailabilityZone", zone)
		ask("AssociateRouteTable", "RouteTableId", table, "SubnetId", id)
		ask("ModifySubnetAttribute", "SubnetId", id, "MapPublicIpOnLaunch.Value", "true") // which private nodes overrule
		return id
	}
	out := privateNetwork{existing: cluster.ExistingNetwork{Network: vpc, CIDR: "10.200.0.0/22"}, addNAT: func() {
		ask("CreateRoute", "RouteTableId", private, "DestinationCidrBlock", "0.0.0.0/0", "NatGatewayId", "nat-0123456789abcdef0")
	}}
	for i, zone := range s.Provider.Zones {
		out.existing.Subnets = append(out.existing.Subnets, cluster.ZoneSubnet{Zone: zone, ID: subnet(zone, fmt.Sprintf("10.200.%d.0/24", i), private)})
		cidr := fmt.Sprintf("10.200.%d.0/24", 100+i)
		out.public = append(out.public, cluster.PublicSubnet{Zone: zone, ID: subnet(zone, cidr, public), CIDR: cidr})
	}
	return out
}
