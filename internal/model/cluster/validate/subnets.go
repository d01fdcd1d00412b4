package validate

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func checkExistingNetwork(e *cluster.ExistingNetwork, p *input.Problems) {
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
	checkSubnets(field+".subnets", e.Subnets, p)
}

func checkSubnets(field string, all []cluster.ZoneSubnet, p *input.Problems) {
	for i, s := range all {
		switch {
		case s.Zone == "":
			p.Add(input.Indexed(field, i)+".zone", "is required: the zone of the subnet")
		case slices.ContainsFunc(all[:i], func(o cluster.ZoneSubnet) bool { return o.Zone == s.Zone }):
			p.Add(input.Indexed(field, i)+".zone", "has another subnet already; give one for each zone")
		}
		if s.ID == "" {
			p.Add(input.Indexed(field, i)+".id", "is required: the cloud's id of the subnet")
		}
	}
}

// checkPrivate checks that the settings of a private cluster fit together.
func checkPrivate(s cluster.Spec, p *input.Problems) {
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
	var all []cluster.ZoneSubnet
	for i, subnet := range lb.Subnets {
		all = append(all, cluster.ZoneSubnet{Zone: subnet.Zone, ID: subnet.ID})
		if _, why := parseRange(subnet.CIDR); why != "" {
			p.Add(input.Indexed(field+".subnets", i)+".cidr", "%s", why)
		}
	}
	checkSubnets(field+".subnets", all, p)
}
