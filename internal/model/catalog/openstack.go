package catalog

func init() { Add(OpenStack()) }

// OpenStack describes clouds with the APIs of OpenStack. Sources: UserDataMax, Nova takes 65535 characters of base64 (its schema of servers);
// SpreadLimit, the default quota of members of a server group; NetworkTaken, the router, DHCP and a load balancer with two amphorae take addresses.
func OpenStack() Cloud {
	return Cloud{
		Name: "openstack", Title: "OpenStack", Zone: "nova", Chain: true,
		UserDataMax: 49149, MinDiskGiB: 10, SpreadLimit: 10, NeedsController: true, Adopts: true,
		NetworkBits: [2]int{8, 28}, NetworkTaken: 9, PrivateNodes: true, Translates: true,
		Specifics: Specifics{Platform: "openstack", ProviderID: "openstack:///UUID"},
		Defaults:  Defaults{Credentials: "chain:", CIDR: "10.200.0.0/24"},
	}
}
