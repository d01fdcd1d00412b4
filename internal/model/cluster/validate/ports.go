package validate

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

const lastPort = 65535

func checkAllPorts(s cluster.Spec, p *input.Problems) {
	check := func(field string, ports []cluster.Port) {
		if len(ports) > 0 && s.Talos.IsPlain() {
			p.Add(field, "has no effect with base: plain, since Ichor adds no firewall; remove it, and use patches with NetworkRuleConfig")
			return
		}
		for i, port := range ports {
			checkPort(input.Indexed(field, i), port, p)
		}
	}
	check("spec.network.ports", s.Network.Ports)
	for i, g := range s.NodeGroups {
		check(input.Indexed("spec.nodeGroups", i)+".ports", g.Ports)
	}
}

func checkPort(field string, port cluster.Port, p *input.Problems) {
	switch {
	case port.Port < 1 || port.Port > lastPort:
		p.Add(field+".port", "must be a number from 1 to %d", lastPort)
	case port.EndPort != 0 && (port.EndPort < port.Port || port.EndPort > lastPort):
		p.Add(field+".endPort", "must be a number from %d to %d", port.Port, lastPort)
	case !slices.Contains([]string{cluster.TCP, cluster.UDP}, port.Normalise().Protocol):
		p.Add(field+".protocol", "must be tcp or udp")
	case port.Reserved() != "":
		p.Add(field, "includes %s; leave that out, and admit clients of the two APIs with spec.network.adminCIDRs", port.Reserved())
	}
	if len(port.From) == 0 {
		p.Add(field+".from", "is required: the ranges of the clients, or [0.0.0.0/0] for the whole internet")
	}
	for i, text := range port.From {
		if _, why := parseRange(text); why != "" {
			p.Add(input.Indexed(field+".from", i), "%s", why)
		}
	}
}
