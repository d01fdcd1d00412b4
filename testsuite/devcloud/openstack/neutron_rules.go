package openstack

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const routerPort = "network:router_interface"

func invalidInput(format string, args ...any) answer {
	return neutronError(http.StatusBadRequest, "InvalidInput", "Invalid input for operation: "+format, args...)
}

func (n neutron) clearNetwork(r Record) answer {
	if ports := n.where("ports", "network_id", r.ID()); ports != nil {
		return conflict("NetworkInUse", "Unable to complete operation on network %s. There are one or more ports still in use on the network.", r.ID())
	}
	n.remove("subnets", "network_id", r.ID())
	return pass
}

func (n neutron) checkSubnet(r Record) answer {
	cidr, err := netip.ParsePrefix(r.Text("cidr"))
	switch {
	case n.get("networks", r.Text("network_id")) == nil:
		return notFound("Network", r.Text("network_id"))
	case err != nil || !cidr.Addr().Is4():
		return invalidInput("'%s' is not a valid IP subnet.", r["cidr"])
	case cidr.Addr().IsLoopback() && r["enable_dhcp"] == true:
		return invalidInput("Loopback IP subnet is not supported if enable_dhcp is True.")
	}
	for _, other := range n.where("subnets", "network_id", r["network_id"]) {
		if other.ID() != r.ID() && netip.MustParsePrefix(other.Text("cidr")).Overlaps(cidr) {
			return invalidInput("Requested subnet with cidr: %s for network: %s overlaps with another subnet.", cidr, r["network_id"])
		}
	}
	gateway, broadcast := cidr.Masked().Addr().Next(), cidr.Addr().As4()
	for bit := cidr.Bits(); bit < 32; bit++ {
		broadcast[bit/8] |= 0x80 >> (bit % 8)
	}
	if r["gateway_ip"] == "" { // null asks for none
		r["gateway_ip"] = gateway.String()
	}
	if r["allocation_pools"] == nil {
		r["allocation_pools"] = []Record{{"start": gateway.Next().String(), "end": netip.AddrFrom4(broadcast).Prev().String()}}
	}
	return pass
}

func (n neutron) clearSubnet(r Record) answer {
	if n.where("ports", "_subnet", r.ID()) != nil {
		return conflict("SubnetInUse", "Unable to complete operation on subnet %s: One or more ports have an IP allocation from this subnet.", r.ID())
	}
	return pass
}

// allocate returns the wanted address of a network, or the lowest free one, as the hidden fields of a record. It returns nil if there is none.
func (n neutron) allocate(network, wanted string) Record {
	for _, subnet := range n.where("subnets", "network_id", network) {
		taken := map[string]bool{}
		for _, r := range slices.Concat(n.tables["ports"], n.tables["floatingips"], n.tables["routers"]) {
			if r["_subnet"] == subnet.ID() {
				taken[r.Text("_address")] = true
			}
		}
		pool := first(subnet.Records("allocation_pools"))
		if wanted != "" {
			pool = Record{"start": wanted, "end": wanted}
		}
		address, _ := netip.ParseAddr(pool.Text("start")) // no subnet contains an invalid one
		end, _ := netip.ParseAddr(pool.Text("end"))
		for cidr := netip.MustParsePrefix(subnet.Text("cidr")); cidr.Contains(address) && !end.Less(address); address = address.Next() {
			if !taken[address.String()] {
				return Record{"_subnet": subnet.ID(), "_address": address.String()}
			}
		}
	}
	return nil
}

func exhausted(network any) answer {
	return conflict("IpAddressGenerationFailure", "No more IP addresses available on network %s.", network)
}

func (n neutron) checkPort(r Record) answer {
	if n.get("networks", r.Text("network_id")) == nil {
		return notFound("Network", r.Text("network_id"))
	}
	if r.ID() != "" {
		return pass
	}
	place := n.allocate(r.Text("network_id"), r.Text("_address"))
	if place == nil {
		return exhausted(r["network_id"])
	}
	maps.Copy(r, place)
	r["fixed_ips"] = []Record{{"subnet_id": r["_subnet"], "ip_address": r["_address"]}}
	r["mac_address"] = fmt.Sprintf("fa:16:3e:00:%02x:%02x", byte(n.serial>>8), byte(n.serial))
	return pass
}

// newPort creates a port for another service. It returns nil if the address is taken, or if there is no free one.
func (n neutron) newPort(network, address string, fields Record) Record {
	port := portFields.with(fields).with(Record{"network_id": network, "_address": address})
	if n.checkPort(port).failed() {
		return nil
	}
	return n.insert("ports", port)
}

func (n neutron) clearPort(r Record) answer {
	if r["device_owner"] == routerPort {
		return conflict("ServicePortInUse", "Port %s cannot be deleted directly via the port API: has device owner %s.", r.ID(), routerPort)
	}
	n.removePort(r)
	return pass
}

// removePort keeps the port's floating IP.
func (n neutron) removePort(r Record) {
	for _, f := range n.where("floatingips", "port_id", r.ID()) {
		f["port_id"], f["fixed_ip_address"], f["router_id"] = nil, nil, nil
	}
	n.remove("ports", "id", r.ID())
}

func (n neutron) checkExternal(id string) answer {
	switch network := n.get("networks", id); {
	case network == nil:
		return notFound("Network", id)
	case network["router:external"] != true:
		return neutronError(http.StatusBadRequest, "BadRequest", "Bad request: Network %s is not a valid external network.", id)
	}
	return pass
}

func (n neutron) checkRouter(r Record) answer {
	gateway := r.Sub("external_gateway_info")
	if len(gateway) == 0 {
		return pass
	}
	if gateway["enable_snat"] != nil && r.ID() == "" {
		return neutronError(http.StatusForbidden, "PolicyNotAuthorized", "rule:create_router:external_gateway_info:enable_snat is disallowed by policy")
	}
	gateway["enable_snat"] = true
	if a := n.checkExternal(gateway.Text("network_id")); a.failed() || gateway["external_fixed_ips"] != nil {
		return a
	}
	maps.Copy(r, n.allocate(gateway.Text("network_id"), ""))
	gateway["external_fixed_ips"] = []Record{{"subnet_id": r["_subnet"], "ip_address": r["_address"]}}
	return pass
}

func (n neutron) clearRouter(r Record) answer {
	if port := first(n.where("ports", "device_id", r.ID())); port != nil {
		return conflict("RouterInUse", "Router %s has ports still attached: %s", r.ID(), port.ID())
	}
	return pass
}

func (n neutron) routerInterface(q *request) answer {
	id, add := q.PathValue("id"), strings.HasSuffix(q.URL.Path, "/add_router_interface")
	subnet := n.get("subnets", cmp.Or(q.body.Text("subnet_id"), n.get("ports", q.body.Text("port_id")).Text("_subnet")))
	port := first(slices.DeleteFunc(n.where("ports", "device_id", id), func(p Record) bool { return p["_subnet"] != subnet.ID() }))
	needs := func(f Record) bool { return n.get("ports", f.Text("port_id"))["_subnet"] == subnet.ID() }
	switch {
	case n.get("routers", id) == nil:
		return notFound("Router", id)
	case subnet == nil:
		return notFound("Subnet", q.body.Text("subnet_id"))
	case add && port != nil:
		return neutronError(http.StatusBadRequest, "BadRequest", "Bad router request: Router already has a port on subnet %s.", subnet.ID())
	case add:
		if port = n.newPort(subnet.Text("network_id"), subnet.Text("gateway_ip"), Record{"device_id": id, "device_owner": routerPort}); port == nil {
			return conflict("IpAddressAlreadyAllocated", "IP address %s already allocated in subnet %s", subnet["gateway_ip"], subnet.ID())
		}
	case port == nil:
		return neutronError(http.StatusNotFound, "RouterInterfaceNotFoundForSubnet", "Router %s has no interface on subnet %s", id, subnet.ID())
	case slices.ContainsFunc(n.where("floatingips", "router_id", id), needs):
		return conflict("RouterInterfaceInUseByFloatingIP",
			"Router interface for subnet %s on router %s cannot be deleted, as it is required by one or more floating IPs.", subnet.ID(), id)
	default:
		n.removePort(port)
	}
	return ok(Record{"id": id, "tenant_id": ProjectID, "port_id": port.ID(), "subnet_id": subnet.ID(), "network_id": subnet["network_id"]})
}

func (n neutron) checkFloatingIP(r Record) answer {
	network := r.Text("floating_network_id")
	if a := n.checkExternal(network); a.failed() {
		return a
	}
	if r.ID() == "" {
		if maps.Copy(r, n.allocate(network, "")); r["_address"] == nil {
			return exhausted(network)
		}
		r["floating_ip_address"] = r["_address"]
	}
	if r["fixed_ip_address"], r["router_id"] = nil, nil; r.Text("port_id") == "" {
		return pass
	}
	port := n.get("ports", r.Text("port_id"))
	if port == nil {
		return notFound("Port", r.Text("port_id"))
	}
	for _, p := range n.where("ports", "_subnet", port["_subnet"]) {
		if router := n.get("routers", p.Text("device_id")); router.Sub("external_gateway_info")["network_id"] == network {
			r["fixed_ip_address"], r["router_id"] = port["_address"], router.ID()
		}
	}
	if r["router_id"] == nil {
		return neutronError(http.StatusNotFound, "ExternalGatewayForFloatingIPNotFound",
			"External network %s is not reachable from subnet %s.  Therefore, cannot associate Port %s with a Floating IP.",
			network, port["_subnet"], port.ID())
	}
	if other := first(n.where("floatingips", "port_id", port.ID())); other != nil && other.ID() != r.ID() {
		return conflict("FloatingIPPortAlreadyAssociated",
			"Cannot associate floating IP %s with port %s, as that fixed IP already has a floating IP on external network %s.",
			r["_address"], port.ID(), network)
	}
	return pass
}

func (n neutron) clearGroup(r Record) answer {
	if r["name"] == "default" {
		return conflict("SecurityGroupCannotRemoveDefault", "Insufficient rights for removing default security group.")
	}
	if slices.ContainsFunc(n.tables["ports"], func(p Record) bool { return slices.Contains(p.Texts("security_groups"), r.ID()) }) {
		return conflict("SecurityGroupInUse", "Security Group %s in use.", r.ID())
	}
	n.remove("security-group-rules", "security_group_id", r.ID())
	n.remove("security-group-rules", "remote_group_id", r.ID())
	return pass
}

func (n neutron) checkRule(r Record) answer {
	for _, key := range []string{"security_group_id", "remote_group_id"} {
		if r[key] != nil && n.get("security-groups", r.Text(key)) == nil {
			return notFound("SecurityGroup", r.Text(key))
		}
	}
	if cidr, err := netip.ParsePrefix(r.Text("remote_ip_prefix")); err == nil && cidr.Addr().Is4() != (r["ethertype"] == "IPv4") {
		return neutronError(http.StatusBadRequest, "SecurityGroupRuleParameterConflict", "Conflicting value ethertype %s for CIDR %s", r["ethertype"], cidr)
	}
	// Neutron ignores the description, and takes a range of all addresses as none.
	meaning := func(r Record) string {
		from := r.Text("remote_ip_prefix")
		if strings.HasSuffix(from, "/0") {
			from = ""
		}
		return fmt.Sprintln(r["direction"], r["ethertype"], r["protocol"], r["port_range_min"], r["port_range_max"], r["remote_group_id"], from)
	}
	for _, other := range n.where("security-group-rules", "security_group_id", r["security_group_id"]) {
		if meaning(other) == meaning(r) {
			return conflict("SecurityGroupRuleExists", "Security group rule already exists. Rule id is %s.", other.ID())
		}
	}
	return pass
}
