package validate

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// bondModes are those of Linux (nethelpers.BondMode of Talos).
var bondModes = []string{"active-backup", "802.3ad", "balance-rr", "balance-xor", "broadcast", "balance-tlb", "balance-alb"}

// network checks the network of a pool, which may be nil.
func (v poolCheck) network(n *cluster.PoolNetwork) {
	const field = "spec.network"
	if n == nil {
		return
	}
	v.unique(field+".gateway", "IP", &n.Gateway, func(text string) (canonical, why string) {
		if a, err := netip.ParseAddr(text); err == nil && a.Is4() && (a.IsGlobalUnicast() || a.IsLoopback()) {
			return a.String(), ""
		}
		return "", "must be the IPv4 address of the machines' router, without a prefix length, such as 192.168.1.1"
	})
	for i := range n.Nameservers {
		v.unique(input.Indexed(field+".nameservers", i), "DNS", &n.Nameservers[i], func(text string) (canonical, why string) {
			if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast() {
				return a.Unmap().String(), ""
			}
			return "", "must be one IP address without a port, such as 192.168.1.1"
		})
	}
	if n.PrefixLength < 0 || n.PrefixLength > 31 {
		v.problems.Add(field+".prefixLength", "must be from 1 to 31, such as 24; or remove it, to use that of the cluster's spec.network.cidr")
	}
	if n.VLAN < 0 || n.VLAN > 4094 {
		v.problems.Add(field+".vlan", "must be a VLAN ID from 1 to 4094; or remove it for an untagged network")
	}
	if n.Bond != "" && !slices.Contains(bondModes, n.Bond) {
		v.problems.Add(field+".bond", "must be the mode of the bond: one of %s; LACP is 802.3ad", strings.Join(bondModes, ", "))
	}
}

// links checks the further links of a machine, and gives it the network of its pool.
func (v poolCheck) links(field string, m *cluster.PoolMachine, n *cluster.PoolNetwork) {
	if m.StaticAddress != "" {
		m.Network = n
	}
	for i := range m.BondMACs {
		v.unique(input.Indexed(field+".bondMACs", i), "MAC", &m.BondMACs[i], machineMAC)
	}
	switch {
	case len(m.BondMACs) == 0:
	case n == nil || n.Bond == "":
		v.problems.Add(field+".bondMACs", "needs a bond; set spec.network.bond to its mode, such as active-backup, or remove it")
	case m.StaticAddress == "":
		v.problems.Add(field+".bondMACs", "needs staticAddress, since only machines with one get the bond; add that, or remove it")
	}
}

// checkPool checks the settings of a cluster on a pool that need neither the pool nor the provider.
func checkPool(s cluster.Spec, p *input.Problems) {
	if !s.Cloud.HasPool() {
		return
	}
	checkSource(s.Cloud.Pool, cluster.PoolField, p)
	zone := func(field, zone string, zones ...string) {
		if why := badLabelValue(zone); why != "" {
			p.Add(field+".zone", "%s", why)
		}
		for i, z := range zones {
			if why := badLabelValue(z); why != "" {
				p.Add(input.Indexed(field+".zones", i), "%s", why)
			}
		}
	}
	zone("spec.cloud", s.Cloud.Zone)
	zone("spec.controlPlane", s.ControlPlane.Zone, s.ControlPlane.Zones...)
	for i, g := range s.NodeGroups {
		zone(input.Indexed("spec.nodeGroups", i), g.Zone, g.Zones...)
		for j, a := range g.Alternatives {
			zone(input.Indexed(input.Indexed("spec.nodeGroups", i)+".alternatives", j), a.Zone)
		}
	}
	if why := badVIP(s); why != "" {
		p.Add("spec.endpoint.vip", "%s", why)
	}
}

func badVIP(s cluster.Spec) string {
	vip, err := netip.ParseAddr(s.Endpoint.VIP)
	subnet, why := parseRange(s.Network.CIDR)
	switch {
	case s.Endpoint.VIP == "":
	case err != nil || !vip.Is4():
		return "must be an IPv4 address without a prefix length, such as 192.168.1.10; a host name for it belongs in spec.endpoint.address"
	case why != "": // a problem of its own
	case !subnet.Contains(vip):
		return "must be in spec.network.cidr, " + subnet.String() + ", since the control planes announce it in that network"
	case vip == subnet.Addr() || !subnet.Contains(vip.Next()):
		return "is the network address or the broadcast address of spec.network.cidr; choose an unused one between them"
	}
	return ""
}
