package check

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// hasZoneSubnets reports whether a network of the cloud consists of subnets for zones.
func (k cloudLimits) hasZoneSubnets() bool { return k.ZoneBits > 0 }

// subnets checks that the cloud has the kind of subnets that a spec names, and that a public load balancer of private nodes has its own.
func (k cloudLimits) subnets(s cluster.Spec, p *input.Problems) {
	const field = "spec.endpoint.loadBalancer.subnets"
	if s.Network.PrivateNodes && !k.PrivateNodes {
		p.Add("spec.network.privateNodes", "is not offered on %s; remove it", k.Name)
	}
	e, lb := s.Network.Existing, cluster.Cluster{Spec: s}.Normalise().Spec.Endpoint.LoadBalancer
	switch {
	case e == nil:
	case !k.hasZoneSubnets():
		if len(e.Subnets) > 0 {
			p.Add("spec.network.existing.subnets", "is not for %s, where a cluster has one subnet; use subnet", k.Name)
		}
		if len(lb.Ranges()) > 0 {
			p.Add(field, "is not for %s, where a public load balancer needs no subnet; remove it", k.Name)
		}
	case s.Network.PrivateNodes && lb != nil && !lb.Private:
		nodes := e.Subnets
		if len(nodes) == 0 {
			nodes = []cluster.ZoneSubnet{{Zone: s.Cloud.Zone}}
		}
		for _, n := range nodes {
			if !slices.ContainsFunc(lb.Subnets, func(o cluster.PublicSubnet) bool { return o.Zone == n.Zone }) {
				p.Add(field, "needs a public subnet in %s, since a public load balancer cannot be in the subnets of private nodes; "+
					"add one, or set spec.endpoint.loadBalancer.private: true", n.Zone)
				return
			}
		}
	}
}
