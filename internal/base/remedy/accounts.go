package remedy

import (
	"strconv"
	"strings"
)

// The instructions of this file end what a cloud account lacks for a spec.

// WriteOneOf corrects the field that a problem names, with the values that the account has. It is empty if there are none.
func WriteOneOf(values ...string) Remedy {
	switch len(values) {
	case 0:
		return ""
	case 1:
		return Remedy("write " + values[0])
	}
	return Remedy("write one of " + strings.Join(values, ", "))
}

// ChooseZone moves a group to where its flavor is offered.
func ChooseZone(zones []string) Remedy {
	return Remedy("choose another type, or one of the zones " + strings.Join(zones, ", "))
}

// WidenCIDR makes the range of a spec contain that of a subnet.
func WidenCIDR(subnet string) Remedy { return Remedy("write a cidr that contains " + subnet) }

// UseLargerSubnet gives all machines an address.
func UseLargerSubnet(addresses int) Remedy {
	return Remedy("use a subnet with " + strconv.Itoa(addresses) + " free addresses")
}

// UsePublicSubnet lets clients reach a load balancer.
func UsePublicSubnet() Remedy { return "use a public subnet" }

// UseSubnetWithNAT lets private nodes reach the internet on AWS.
func UseSubnetWithNAT() Remedy {
	return "use a subnet whose route table has a route for 0.0.0.0/0 to a NAT gateway"
}

// AddDefaultRoute lets public nodes reach the internet on AWS.
func AddDefaultRoute() Remedy {
	return "add a route for 0.0.0.0/0 to an internet gateway or a NAT gateway to its route table"
}

// MakeNodesPrivate suits a subnet whose default route leads to NAT.
func MakeNodesPrivate() Remedy { return "set spec.network.privateNodes: true" }

// UseSubnetWithoutGateway leaves public nodes on cloudscale.ch one default route.
func UseSubnetWithoutGateway() Remedy { return "use a subnet without a gateway (gateway_address null)" }

// AttachRouter lets private nodes reach the internet on cloudscale.ch.
func AttachRouter() Remedy {
	return "attach a router with internet_gateway to it, and set the subnet's gateway_address to the router's address"
}

// ImportImage makes a custom image of cloudscale.ch usable for Talos in some zones.
func ImportImage(zones []string) Remedy {
	return Remedy("import it into " + strings.Join(zones, " and ") + " with user_data_handling pass-through")
}

// UseWritableToken replaces a read-only API token of cloudscale.ch.
func UseWritableToken() Remedy { return "create one with write access in the control panel" }

// DetachGateway makes room for the cluster's internet gateway.
func DetachGateway(id, vpc string) Remedy { return Remedy("detach " + id + " from " + vpc) }

// DeleteRoute makes room for the cluster's default route.
func DeleteRoute() Remedy { return "delete that route" }

// RemoveAssociation makes room for the cluster's route table.
func RemoveAssociation() Remedy { return "remove that association" }

// RestrictListener gives a listener of cloudscale.ch ranges again, without which Ichor adds none.
func RestrictListener() Remedy {
	return "set the ranges of the listener in the cloud's control panel"
}
