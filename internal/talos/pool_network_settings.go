package talos

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// linkSettings is where a config takes the addresses of a node from, in either form.
//
// Source: machined's controllers/network. By default Talos runs DHCP on each physical link that machine.network.interfaces does not
// mention. Any document for a link or for DHCP turns that off on all links.
type linkSettings struct {
	static []staticAddress
	// leases are the links that ask DHCP for an IPv4 address because the config says so.
	leases []configuredLink
	// defaultDHCP says that the links without any setting do so, too.
	defaultDHCP bool
	// unleased are the links of machine.network.interfaces without DHCP.
	unleased []configuredLink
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

func linkSettingsOf(cfg coreconfig.Provider) linkSettings {
	out := linkSettings{defaultDHCP: cfg.RunDefaultDHCPOperators()}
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
			out.static = append(out.static, staticAddress{a.Address(), link})
		}
	}
	for _, doc := range cfg.NetworkDHCPv4Configs() {
		link := named[doc.Name()]
		link.name = doc.Name()
		out.leases = append(out.leases, link)
	}
	return out
}

func (l *linkSettings) addDevice(d config.Device, named map[string]configuredLink) {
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
	add := func(link configuredLink, addresses []string, leases bool) {
		if named[link.name] = link; leases {
			l.leases = append(l.leases, link)
		}
		for _, text := range addresses {
			p, err := netip.ParsePrefix(text)
			if a, bare := netip.ParseAddr(text); bare == nil {
				p, err = a.Prefix(a.BitLen())
			}
			if err == nil {
				l.static = append(l.static, staticAddress{p, link})
			}
		}
	}
	add(link, d.Addresses(), d.DHCP() && d.DHCPOptions().IPv4())
	for _, v := range d.Vlans() {
		vlan := configuredLink{name: nethelpers.VLANLinkName(link.name, v.ID()), selector: link.selector, vlan: true}
		add(vlan, v.Addresses(), v.DHCP() && v.DHCPOptions().IPv4())
	}
}

func (l linkSettings) has(a netip.Addr) bool {
	return slices.ContainsFunc(l.static, func(s staticAddress) bool { return s.Addr() == a })
}

// in returns the first static address in a range.
func (l linkSettings) in(subnet netip.Prefix) (staticAddress, bool) {
	return firstWith(l.static, func(s staticAddress) bool { return subnet.Contains(s.Addr()) })
}

// offAt reports whether the link with a MAC address is known to get no lease by default.
func (l linkSettings) offAt(mac string) bool {
	return !l.defaultDHCP || slices.ContainsFunc(l.unleased, func(link configuredLink) bool {
		s := link.selector
		if s == nil || s.Bus()+s.PCIID()+s.KernelDriver() != "" || s.Physical() != nil && !*s.Physical() {
			return false
		}
		return link.mac() == mac || strings.Trim(s.HardwareAddress()+s.PermanentAddress(), "*") == ""
	})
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
