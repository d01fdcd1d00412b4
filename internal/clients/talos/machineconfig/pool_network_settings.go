package machineconfig

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	netres "github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// LinkSettings is where a config takes the addresses of a node from, in either form.
//
// Source: machined's controllers/network. By default Talos runs DHCP on each physical link that machine.network.interfaces does not
// mention. Any document for a link or for DHCP turns that off on all links.
type LinkSettings struct {
	Static []staticAddress
	// leases are the links that ask DHCP for an IPv4 address because the config says so.
	leases []configuredLink
	// defaultDHCP says that the links without any setting do so, too.
	defaultDHCP bool
	// unleased are the links of machine.network.interfaces without DHCP.
	unleased []configuredLink
	// members are the links in bonds, bridges and VRFs.
	members []memberLink
	// gateways are those of the IPv4 default routes with the default metric.
	gateways []string
}

type memberLink struct {
	configuredLink
	of string
}

// configuredLink is a link as a config names it.
type configuredLink struct {
	// name has selectedLink in place of the name of a link that selector chooses.
	name     string
	selector config.NetworkDeviceSelector
	// master says that it is a bond or a bridge, and local that other machines do not see its addresses.
	vlan, master, local bool
	// used says that it has an address or a VLAN, or is to be ignored.
	used bool
}

// selectedLink stands for the name of a link that a deviceSelector chooses.
const selectedLink = "LINK"

type staticAddress struct {
	netip.Prefix
	configuredLink
}

// LinkSettingsOf returns what a config says of the links of its machine.
func LinkSettingsOf(cfg coreconfig.Provider) LinkSettings {
	out := LinkSettings{defaultDHCP: cfg.RunDefaultDHCPOperators()}
	named := map[string]configuredLink{}
	for _, d := range devicesOf(cfg) {
		out.addDevice(d, named)
	}
	for _, doc := range cfg.NetworkCommonLinkConfigs() {
		link := configuredLink{name: doc.Name(), local: doc.Name() == "lo"}
		switch doc.(type) {
		case config.NetworkVLANConfig:
			link.vlan = true
		case config.NetworkBondConfig, config.NetworkBridgeConfig:
			link.master = true
		case config.NetworkDummyLinkConfig:
			link.local = true
		}
		named[link.name] = link
		for _, a := range doc.Addresses() {
			out.Static = append(out.Static, staticAddress{a.Address(), link})
		}
		if master, ok := doc.(interface{ Links() []string }); ok {
			out.addMembers(link.name, master.Links(), nil)
		}
		for _, r := range doc.Routes() {
			if r.Table().ValueOr(nethelpers.TableMain) == nethelpers.TableMain {
				out.addRoute(r.Destination().ValueOrZero(), r.Gateway().ValueOrZero(), r.Metric().ValueOrZero())
			}
		}
	}
	for _, doc := range cfg.NetworkDHCPv4Configs() {
		link := named[doc.Name()]
		link.name = doc.Name()
		out.leases = append(out.leases, link)
	}
	return out
}

func (l *LinkSettings) addDevice(d config.Device, named map[string]configuredLink) {
	link := configuredLink{
		name: cmp.Or(d.Interface(), selectedLink), selector: d.Selector(), master: d.Bond() != nil || d.Bridge() != nil,
		local: d.Dummy() || d.Interface() == "lo", used: d.Ignore() || len(d.Addresses())+len(d.Vlans()) > 0,
	}
	if d.Ignore() || !d.DHCP() || !d.DHCPOptions().IPv4() {
		l.unleased = append(l.unleased, link)
	}
	if d.Ignore() {
		return
	}
	if bond := d.Bond(); bond != nil {
		l.addMembers(link.name, bond.Interfaces(), bond.Selectors())
	}
	if bridge := d.Bridge(); bridge != nil {
		l.addMembers(link.name, bridge.Interfaces(), nil)
	}
	if port := d.BridgePort(); port != nil {
		l.members = append(l.members, memberLink{link, port.Master()})
	}
	l.addLinks(d, link, named)
}

// addLinks adds the addresses, leases and routes of an interface and its VLANs.
func (l *LinkSettings) addLinks(d config.Device, link configuredLink, named map[string]configuredLink) {
	add := func(link configuredLink, addresses []string, routes []config.Route, leases bool) {
		for _, r := range routes {
			to, _ := netip.ParsePrefix(r.Network()) // a default route needs none
			gateway, _ := netip.ParseAddr(r.Gateway())
			l.addRoute(to, gateway, r.Metric())
		}
		if named[link.name] = link; leases {
			l.leases = append(l.leases, link)
		}
		for _, text := range addresses {
			p, err := netip.ParsePrefix(text)
			if a, bare := netip.ParseAddr(text); bare == nil {
				p, err = a.Prefix(a.BitLen())
			}
			if err == nil {
				l.Static = append(l.Static, staticAddress{p, link})
			}
		}
	}
	add(link, d.Addresses(), d.Routes(), d.DHCP() && d.DHCPOptions().IPv4())
	for _, v := range d.Vlans() {
		vlan := configuredLink{name: nethelpers.VLANLinkName(link.name, v.ID()), selector: link.selector, vlan: true}
		add(vlan, v.Addresses(), v.Routes(), v.DHCP() && v.DHCPOptions().IPv4())
	}
}

func (l *LinkSettings) addMembers(of string, names []string, selectors []config.NetworkDeviceSelector) {
	for _, name := range names {
		l.members = append(l.members, memberLink{configuredLink{name: name}, of})
	}
	for _, s := range selectors {
		l.members = append(l.members, memberLink{configuredLink{name: selectedLink, selector: s}, of})
	}
}

func (l *LinkSettings) addRoute(to netip.Prefix, gateway netip.Addr, metric uint32) {
	if to.Bits() <= 0 && gateway.Is4() && (metric == 0 || metric == netres.DefaultRouteMetric) {
		l.gateways = append(l.gateways, gateway.String())
	}
}

func (l LinkSettings) has(a netip.Addr) bool {
	return slices.ContainsFunc(l.Static, func(s staticAddress) bool { return s.Addr() == a })
}

// in returns the first static address in a range.
func (l LinkSettings) in(subnet netip.Prefix) (staticAddress, bool) {
	return firstWith(l.Static, func(s staticAddress) bool { return subnet.Contains(s.Addr()) })
}

// offAt reports whether the link with a MAC address is known to get no lease by default.
func (l LinkSettings) offAt(mac string) bool {
	return !l.defaultDHCP || slices.ContainsFunc(l.unleased, func(link configuredLink) bool { return link.selects(mac) })
}

// selects reports whether its selector is known to choose the link with a MAC address.
func (l configuredLink) selects(mac string) bool {
	s := l.selector
	if s == nil || s.Bus()+s.PCIID()+s.KernelDriver() != "" || s.Physical() != nil && !*s.Physical() {
		return false
	}
	return l.mac() == mac || strings.Trim(s.HardwareAddress()+s.PermanentAddress(), "*") == ""
}

// mac returns the one MAC address by which a link is selected; empty if there is none.
func (l configuredLink) mac() string {
	if l.selector == nil {
		return ""
	}
	if mac := cmp.Or(l.selector.PermanentAddress(), l.selector.HardwareAddress()); !strings.Contains(mac, "*") {
		return strings.ToLower(mac)
	}
	return ""
}

func firstWith[T any](all []T, is func(T) bool) (none T, ok bool) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], true
	}
	return none, false
}
