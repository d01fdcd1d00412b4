package machineconfig

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// MissingLink returns why a machine with some links must not get a config: all links for its address in a range, for its leases, or for its
// virtual IP address are missing. It is empty otherwise, since one patch may serve machines with different links. With mayRename the machine
// gets another system, which may name its links differently, so only a config counts that cuts it off before that.
// Error: Internal, without content, when the config cannot be read.
func MissingLink(whole secrets.Value, subnet netip.Prefix, links []live.Link, mayRename bool) (string, error) {
	cfg, err := ReadConfig(whole.Reveal())
	if err != nil {
		return "", err
	}
	l := LinkSettingsOf(cfg)
	if mayRename && l.defaultDHCP {
		return "", nil
	}
	var addressed, shared []configuredLink
	for _, a := range l.Static {
		if !a.local && subnet.Contains(a.Addr()) {
			addressed = append(addressed, a.configuredLink)
		}
	}
	if len(addressed) == 0 && !l.defaultDHCP {
		addressed = l.leases
	}
	for _, vip := range cfg.NetworkVirtualIPConfigs() {
		shared = append(shared, configuredLink{name: vip.Link()})
	}
	f := newLinkFinder(cfg, l, links)
	return cmp.Or(f.lacks("address", addressed), f.lacks("virtual IP address", append(shared, f.shared...))), nil
}

// NamedLinks returns the state of the links that a config sets up and does not create. It leaves out those that a selector chooses by
// anything but one MAC address.
func NamedLinks(cfg coreconfig.Provider, links []live.Link) (out []live.NamedLink) {
	settings := LinkSettingsOf(cfg)
	f := newLinkFinder(cfg, settings, links)
	isUp := func(l configuredLink) bool { return f.fault(l) == "" }
	var needed []string
	for _, a := range settings.Static {
		if !a.Addr().IsGlobalUnicast() { // links lacks a virtual one with no other address, such as the kernel's dummy0
			continue
		}
		if below := f.uncreated([]configuredLink{a.configuredLink}, nil); !isUp(a.configuredLink) && !slices.ContainsFunc(below, isUp) {
			for _, l := range below {
				needed = append(needed, l.id())
			}
		}
	}
	for _, l := range f.uncreated(slices.Concat(f.named, settings.leases), nil) {
		known := slices.ContainsFunc(out, func(n live.NamedLink) bool { return n.Name == l.id() })
		if id := l.id(); !known && id != "" && id != "lo" && !slices.Contains(f.off, id) {
			out = append(out, live.NamedLink{Name: id, Fault: f.fault(l), Needed: slices.Contains(needed, id)})
		}
	}
	return out
}

// id is the MAC address of a link with a selector, and else its name.
func (l configuredLink) id() string {
	if l.selector != nil {
		return l.mac()
	}
	return l.name
}

// linkFinder finds the links that a config names among those of a machine, as Talos' network.LinkResolver and LinkAliasConfigController do.
// What it cannot decide counts as found.
type linkFinder struct {
	links   []live.Link
	aliases []config.NetworkLinkAliasConfig
	// below has the members or the parent of each link that the config creates.
	below map[string][]configuredLink
	// named are set up by the config, and off are ignored or switched off. shared get a virtual IP address in the older form.
	named, shared []configuredLink
	off           []string
}

func newLinkFinder(cfg coreconfig.Provider, l LinkSettings, links []live.Link) linkFinder {
	f := linkFinder{links: links, aliases: cfg.NetworkLinkAliasConfigs(), below: map[string][]configuredLink{}}
	for _, m := range l.members {
		f.add(m.of, m.configuredLink)
	}
	note := func(l configuredLink, on bool) {
		if on {
			f.named = append(f.named, l)
		} else {
			f.off = append(f.off, l.id())
		}
	}
	for _, doc := range cfg.NetworkCommonLinkConfigs() {
		note(configuredLink{name: doc.Name()}, doc.Up().ValueOr(true))
		if vlan, ok := doc.(config.NetworkVLANConfig); ok {
			f.add(doc.Name(), configuredLink{name: vlan.ParentLink()})
		} else if _, physical := doc.(config.NetworkPhysicalLinkConfig); !physical {
			f.add(doc.Name())
		}
	}
	for _, d := range devicesOf(cfg) {
		note(configuredLink{name: cmp.Or(d.Interface(), selectedLink), selector: d.Selector()}, !d.Ignore())
		f.shared = append(f.shared, f.addDevice(d)...)
	}
	return f
}

// uncreated returns the links on which some links rest, and which the config does not create. above is that of missing.
func (f linkFinder) uncreated(wanted []configuredLink, above []string) (out []configuredLink) {
	for _, l := range wanted {
		if below, created := f.below[l.name]; !created || l.selector != nil {
			out = append(out, l)
		} else if !slices.Contains(above, l.name) {
			out = append(out, f.uncreated(below, append(slices.Clip(above), l.name))...)
		}
	}
	return out
}

// fault is empty if a link that may be the one of the config is up.
func (f linkFinder) fault(l configuredLink) live.FaultKind {
	is := func(has live.Link) bool { return has.Name == l.name || slices.Contains(has.AltNames, l.name) }
	if l.selector != nil || !f.has(is) { // Talos has not given the name to any
		is = func(has live.Link) bool { return f.mayBe(has, l) }
	}
	switch {
	case !f.has(is):
		return live.FaultNoLink
	case !f.has(func(has live.Link) bool { return is(has) && !has.Down }):
		return live.FaultLinkDown
	}
	return ""
}

// mayBe reports whether a link of the machine is one of the config, or whether that cannot be decided.
func (f linkFinder) mayBe(has live.Link, l configuredLink) bool {
	if l.selector != nil {
		return l.mac() == "" || has.MAC == l.mac() || hidesMAC(has)
	}
	return f.isNamed(has, l.name)
}

func (f linkFinder) add(name string, below ...configuredLink) {
	f.below[name] = append(f.below[name], below...)
}

// addDevice adds the links that an interface in the older form creates, and returns those that it gives a virtual IP address.
func (f linkFinder) addDevice(d config.Device) (shared []configuredLink) {
	link := configuredLink{name: cmp.Or(d.Interface(), selectedLink), selector: d.Selector()}
	if d.Bond() != nil || d.Bridge() != nil || d.Dummy() || d.WireguardConfig() != nil {
		f.add(link.name)
	}
	if d.VIPConfig() != nil {
		shared = append(shared, link)
	}
	for _, v := range d.Vlans() {
		if f.add(nethelpers.VLANLinkName(link.name, v.ID()), link); v.VIPConfig() != nil {
			shared = append(shared, link)
		}
	}
	return shared
}

// lacks describes the links for an address if the machine has none of them.
func (f linkFinder) lacks(address string, wanted []configuredLink) string {
	missing := f.missing(wanted, nil)
	if len(missing) == 0 {
		return ""
	}
	var has []string
	for _, l := range f.links {
		has = append(has, strings.TrimSuffix(l.Name+" ("+l.MAC+")", " ()"))
	}
	return fmt.Sprintf("its config puts its %s on %s, but it has only %s", address, strings.Join(missing, " or "), strings.Join(has, " and "))
}

// missing returns the physical links on which some links rest, or nothing if the machine has one of them. above are the links that rest on these.
func (f linkFinder) missing(wanted []configuredLink, above []string) (out []string) {
	for _, l := range wanted {
		var names []string
		switch below, created := f.below[l.name]; {
		case f.has(func(has live.Link) bool { return f.mayBe(has, l) }):
		case l.selector != nil:
			names = []string{"the link with the MAC address " + l.mac()}
		case slices.Contains(above, l.name):
		case created:
			names = f.missing(below, append(slices.Clip(above), l.name))
		default:
			names = []string{"the link " + l.name}
		}
		if len(names) == 0 {
			return nil
		}
		out = append(out, names...)
	}
	return out
}

func (f linkFinder) has(is func(live.Link) bool) bool { return slices.ContainsFunc(f.links, is) }

// hidesMAC reports whether a link is physical, and does not tell its permanent address.
func hidesMAC(l live.Link) bool { return l.MAC == "" && len(l.Addresses) == 0 }

// linkField finds the fields of a link in a selector.
var linkField = regexp.MustCompile(`link\.\w+`)

// isNamed reports whether a link has a name, or may get it as an alias. Only selectors by MAC address can be evaluated.
func (f linkFinder) isNamed(l live.Link, name string) bool {
	return l.Name == name || slices.Contains(l.AltNames, name) || slices.ContainsFunc(f.aliases, func(a config.NetworkLinkAliasConfig) bool {
		if prefix, _, pattern := strings.Cut(a.Name(), "%d"); a.Name() != name && (!pattern || !strings.HasPrefix(name, prefix)) {
			return false
		}
		selector := a.LinkSelector()
		isOther := func(field string) bool { return field != "link.permanent_addr" && field != "link.hardware_addr" }
		mac, _ := net.ParseMAC(l.MAC) // it may have none
		matches, err := selector.EvalBool(celenv.LinkLocator(), map[string]any{"link": &networkpb.LinkStatusSpec{PermanentAddr: mac, HardwareAddr: mac}})
		return matches || err != nil || hidesMAC(l) || slices.ContainsFunc(linkField.FindAllString(selector.String(), -1), isOther)
	})
}
