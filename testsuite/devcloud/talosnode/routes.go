package talosnode

import (
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// firstLink is the link of a machine with its default route.
const firstLink = "eth0"

// subnetBits is the size of the subnets that a machine reaches without a gateway.
const subnetBits = 24

// CutsOff reports whether the network settings of a config keep a node with some addresses from answering a peer: a blackhole route
// or a routing rule drops the packets, or the first link is down or has static addresses that are not the machine's.
//
// Source: machined's controllers/network. Other mistakes, such as a wrong gateway or MTU, have no effect here.
func CutsOff(cfg config.Config, own []netip.Addr, peer netip.Addr) bool {
	for _, route := range cfg.NetworkBlackholeRouteConfigs() {
		to, err := netip.ParsePrefix(route.Name())
		onLink := slices.ContainsFunc(own, func(a netip.Addr) bool { return !a.IsLoopback() && netip.PrefixFrom(a, subnetBits).Contains(peer) })

		if err == nil && to.Contains(peer) && (!onLink || to.Bits() > subnetBits) { // the longest prefix counts
			return true
		}
	}

	drops := []nethelpers.RoutingRuleAction{
		nethelpers.RoutingRuleActionBlackhole, nethelpers.RoutingRuleActionUnreachable, nethelpers.RoutingRuleActionProhibit,
	}

	for _, rule := range cfg.NetworkRoutingRuleConfigs() {
		if to, ok := rule.Dst().Get(); ok && to.Contains(peer) && slices.Contains(drops, rule.Action()) {
			return true
		}
	}

	return linkIsLost(cfg, own)
}

// linkIsLost reads both forms of the settings of the first link. A link that is configured gets no lease unless it asks for one.
func linkIsLost(cfg config.Config, own []netip.Addr) bool {
	var static []netip.Addr

	leased := slices.ContainsFunc(cfg.NetworkDHCPv4Configs(), func(d config.NetworkDHCPv4Config) bool { return d.Name() == firstLink })

	for _, link := range cfg.NetworkCommonLinkConfigs() {
		if link.Name() != firstLink {
			continue
		}

		if !link.Up().ValueOr(true) {
			return true
		}

		for _, a := range link.Addresses() {
			static = append(static, a.Address().Addr())
		}
	}

	for _, device := range cfg.Machine().Network().Devices() {
		if device.Interface() != firstLink {
			continue
		}

		leased = leased || device.DHCP()

		for _, text := range device.Addresses() {
			if p, err := netip.ParsePrefix(text); err == nil {
				static = append(static, p.Addr())
			}
		}
	}

	return len(static) > 0 && !leased && !slices.ContainsFunc(static, func(a netip.Addr) bool { return slices.Contains(own, a) })
}

// routes reports whether the node's answers reach a source under one of its addresses.
func (n *Node) routes(c *nodeConfig, source []netip.Addr) bool {
	own := append([]netip.Addr{n.loopback()}, n.server.Private...)

	return len(source) == 0 || slices.ContainsFunc(source, func(peer netip.Addr) bool { return !CutsOff(c.provider, own, peer) })
}
