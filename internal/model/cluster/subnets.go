package cluster

import "slices"

// Has reports whether an id is that of the network or of one of its subnets. A nil network has none.
func (e *ExistingNetwork) Has(id string) bool {
	return e != nil && (id == e.Network || id == e.Subnet || slices.ContainsFunc(e.Subnets, func(s ZoneSubnet) bool { return s.ID == id }))
}

// Lacks reports whether the network has subnets for zones, and none for this one. A nil network lacks none.
func (e *ExistingNetwork) Lacks(zone string) bool {
	return e != nil && len(e.Subnets) > 0 && !slices.ContainsFunc(e.Subnets, func(s ZoneSubnet) bool { return s.Zone == zone })
}

// Ranges returns those of the load balancer's own subnets. A nil load balancer has none.
func (l *LoadBalancer) Ranges() []string {
	if l == nil {
		return nil
	}
	var out []string
	for _, s := range l.Subnets {
		out = append(out, s.CIDR)
	}
	return out
}

func (e *ExistingNetwork) validate(p *Problems) {
	const field = "spec.network.existing"
	if e.Network == "" {
		p.Add(field+".network", "is required: the cloud's id of the network")
	}
	switch {
	case e.Subnet == "" && len(e.Subnets) == 0:
		p.Add(field+".subnet", "is required: the cloud's id of the subnet")
	case e.Subnet != "" && len(e.Subnets) > 0:
		p.Add(field+".subnets", "cannot be combined with subnet; give one or the other")
	}
	validateSubnets(field+".subnets", e.Subnets, p)
}

func validateSubnets(field string, all []ZoneSubnet, p *Problems) {
	for i, s := range all {
		switch {
		case s.Zone == "":
			p.Add(Indexed(field, i)+".zone", "is required: the zone of the subnet")
		case slices.ContainsFunc(all[:i], func(o ZoneSubnet) bool { return o.Zone == s.Zone }):
			p.Add(Indexed(field, i)+".zone", "has another subnet already; give one for each zone")
		}
		if s.ID == "" {
			p.Add(Indexed(field, i)+".id", "is required: the cloud's id of the subnet")
		}
	}
}

// validatePrivate checks that the settings of a private cluster fit together.
func (s Spec) validatePrivate(p *Problems) {
	if s.Network.PrivateNodes && s.Network.Existing == nil {
		p.Add("spec.network.privateNodes", "needs an existing network, because the worker has no route to one that Ichor creates; "+
			"set spec.network.existing to a network with NAT that the worker can reach")
	}
	lb := s.Endpoint.LoadBalancer
	if lb == nil {
		return
	}
	const field = "spec.endpoint.loadBalancer"
	if lb.Private && !s.Network.PrivateNodes {
		p.Add(field+".private", "needs private nodes, because public nodes serve the Kubernetes API at their own addresses; set spec.network.privateNodes: "+
			"true")
	}
	if len(lb.Subnets) > 0 && (lb.Private || !s.Network.PrivateNodes) {
		p.Add(field+".subnets", "is only for a public load balancer in front of private nodes; any other load balancer uses the subnets of the nodes, "+
			"so remove it")
		return
	}
	var all []ZoneSubnet
	for i, subnet := range lb.Subnets {
		all = append(all, ZoneSubnet{Zone: subnet.Zone, ID: subnet.ID})
		if _, why := parseRange(subnet.CIDR); why != "" {
			p.Add(Indexed(field+".subnets", i)+".cidr", "%s", why)
		}
	}
	validateSubnets(field+".subnets", all, p)
}
