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
	f := linkFinder{links: links, aliases: cfg.NetworkLinkAliasConfigs(), below: map[string][]configuredLink{}}
	for _, m := range l.members {
		f.below[m.of] = append(f.below[m.of], m.configuredLink)
	}
	for _, doc := range cfg.NetworkCommonLinkConfigs() {
		if vlan, ok := doc.(config.NetworkVLANConfig); ok {
			f.add(doc.Name(), configuredLink{name: vlan.ParentLink()})
		} else if _, physical := doc.(config.NetworkPhysicalLinkConfig); !physical {
			f.add(doc.Name())
		}
	}
	for _, d := range devicesOf(cfg) {
		shared = append(shared, f.addDevice(d)...)
	}
	return cmp.Or(f.lacks("address", addressed), f.lacks("virtual IP address", shared)), nil
}

// linkFinder finds the links that a config names among those of a machine, as Talos' network.LinkResolver and LinkAliasConfigController do.
// What it cannot decide counts as found.
type linkFinder struct {
	links   []live.Link
	aliases []config.NetworkLinkAliasConfig
	// below has the members or the parent of each link that the config creates.
	below map[string][]configuredLink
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
		case l.selector != nil:
			if mac := l.mac(); mac != "" && !f.has(func(has live.Link) bool { return has.MAC == mac || hidesMAC(has) }) {
				names = []string{"the link with the MAC address " + mac}
			}
		case slices.Contains(above, l.name), f.has(func(has live.Link) bool { return f.isNamed(has, l.name) }):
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
