package world

import (
	"net/netip"
	"slices"

	talosconfig "github.com/siderolabs/talos/pkg/machinery/config/config"
)

// address is where a box answers. Its Address is its lease, which it has again in maintenance mode.
func (b *box) address() string {
	if b.node != nil {
		return b.node.Public
	}
	return b.Address
}

// takeAddress gives the machine of a box the static address of its active config, or else its lease.
func (m *machine) takeAddress() {
	if m.box == nil {
		return
	}
	m.Public = m.box.Address
	if a, ok := m.active.staticAddress(netip.MustParseAddr(m.box.Address)); ok {
		m.Public = a.String()
	}
	m.Private = m.Public
}

// staticAddress returns the IPv4 address on a link with a gateway, or in the network of the lease. Other networks are not simulated.
func (c *config) staticAddress(lease netip.Addr) (netip.Addr, bool) {
	var found []netip.Addr
	add := func(p netip.Prefix, routed bool) {
		if p.Addr().Is4() && (routed || p.Contains(lease)) {
			found = append(found, p.Addr())
		}
	}
	for _, link := range c.provider.NetworkCommonLinkConfigs() {
		for _, a := range link.Addresses() {
			add(a.Address(), slices.ContainsFunc(link.Routes(), func(r talosconfig.NetworkRouteConfig) bool { return r.Gateway().IsPresent() }))
		}
	}
	older := func(addresses []string, routes []talosconfig.Route) {
		for _, text := range addresses {
			p, _ := netip.ParsePrefix(text) // one that is not valid is no IPv4 address
			add(p, slices.ContainsFunc(routes, func(r talosconfig.Route) bool { return r.Gateway() != "" }))
		}
	}
	for _, d := range c.provider.Machine().Network().Devices() {
		if !d.DHCP() {
			older(d.Addresses(), d.Routes())
		}
		for _, v := range d.Vlans() {
			older(v.Addresses(), v.Routes())
		}
	}
	if len(found) == 0 {
		return netip.Addr{}, false
	}
	return found[0], true
}
