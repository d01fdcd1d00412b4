package machineconfig

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	withAddress = "addresses: [{address: 10.0.0.51/24}]"
	withOlder   = "addresses: [10.0.0.51/24]"
	otherMAC    = "52:54:00:00:00:09"
)

func linkDocument(kind, name, fields string) string {
	return "{apiVersion: v1alpha1, kind: " + kind + "Config, name: '" + name + "', " + fields + "}\n---\n"
}

func linkDevice(fields string) string {
	return "{version: v1alpha1, machine: {network: {interfaces: [{" + fields + "}]}}}\n---\n"
}

func aliasDocument(name, match string) string {
	return linkDocument("LinkAlias", name, "selector: {match: '"+match+"'}")
}

func byMAC(mac string) string { return `mac(link.permanent_addr) == "` + mac + `"` }

func TestNamedLinks(t *testing.T) {
	const address, older = withAddress, withOlder
	doc, device, alias := linkDocument, linkDevice, aliasDocument
	links := []live.Link{
		{Name: "eth0", AltNames: []string{"enp1s0"}, MAC: linkMAC},
		{Name: "eth1", AltNames: []string{"storage"}, MAC: otherMAC, Down: true},
		{Name: "team0.7", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.51/24")}},
	}
	// want has each link with its fault, and a ! if a static address needs it.
	for name, c := range map[string]struct{ config, want string }{
		"none":                   {device("interface: lo, " + older), ""},
		"another name of a link": {doc("Link", "enp1s0", address), "enp1s0"},
		"a missing link":         {doc("Link", "ens18", address), "ens18 no-link!"},
		"a link-local address":   {device("interface: dummy0, addresses: [169.254.2.53/32]"), "dummy0 no-link"},
		"leases":                 {doc("DHCPv4", "eth1", "") + doc("DHCPv4", "eth2", ""), "eth1 link-down, eth2 no-link"},
		"switched off":           {doc("Link", "eth1", "up: false, "+address), ""},
		"ignored":                {device("interface: eth1, ignore: true"), ""},
		"a bond that works":      {doc("Bond", "bond0", "links: [eth0, eth1], "+address), "eth0, eth1 link-down"},
		"a VLAN on a dead bond": {
			doc("Bond", "b", "links: [eth1, eth2]") + doc("VLAN", "v", "vlanID: 2, parent: b, "+address), "eth1 link-down!, eth2 no-link!",
		},
		"a VLAN on another's link":  {doc("VLAN", "team0.7", "vlanID: 7, parent: team0, "+address), "team0 no-link"},
		"a bridge without ports":    {doc("Bridge", "br0", address), ""},
		"a loop":                    {doc("Bridge", "a", "links: [b], "+address) + doc("Bridge", "b", "links: [a]"), ""},
		"an alias":                  {alias("net0", byMAC(linkMAC)) + doc("Link", "net0", address), "net0"},
		"an alias that Talos gave":  {alias("storage", `link.driver == "igb"`) + doc("Link", "storage", address), "storage link-down!"},
		"an alias of a former card": {alias("net0", byMAC("52:54:00:00:00:77")) + doc("Link", "net0", address), "net0 no-link!"},
		"a selector":                {device("deviceSelector: {hardwareAddr: '" + otherMAC + "'}, " + older), otherMAC + " link-down!"},
		"a selector by driver":      {device("interface: bond0, bond: {deviceSelectors: [{driver: igb}]}, " + older), ""},
	} {
		cfg, err := ReadConfig([]byte(strings.TrimSuffix(c.config, "---\n")))
		if err != nil {
			t.Fatal(name, err)
		}
		var got []string
		for _, l := range NamedLinks(cfg, links) {
			got = append(got, strings.TrimSpace(l.Name+" "+string(l.Fault))+map[bool]string{true: "!"}[l.Needed])
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMissingLink(t *testing.T) {
	const address, older, other = withAddress, withOlder, otherMAC
	doc, device, alias := linkDocument, linkDevice, aliasDocument
	links := []live.Link{{Name: "eth0", AltNames: []string{"enp1s0"}, MAC: linkMAC}}
	for name, c := range map[string]struct {
		config, want string
		mayRename    bool
	}{
		"its link":              {config: doc("Link", "eth0", address)},
		"another name of it":    {config: doc("Link", "enp1s0", address)},
		"a missing link":        {config: doc("Link", "ens18", address), want: "its address on the link ens18, but it has only eth0 (" + linkMAC + ")"},
		"for another network":   {config: doc("Link", "eth0", address) + doc("Link", "eth1", "addresses: [{address: 10.9.0.1/24}]")},
		"a lease":               {config: doc("DHCPv4", "ens18", ""), want: "ens18"},
		"leases on any link":    {config: doc("DHCPv4", "ens18", "") + doc("DHCPv4", "eth0", "")},
		"a bond with one of it": {config: doc("Bond", "bond0", "links: [eth9, eth0], "+address)},
		"a VLAN on a bond": {
			config: doc("Bond", "bond0", "links: [eth8, eth9]") + doc("VLAN", "v", "vlanID: 2, parent: bond0, "+address), want: "eth8 or the link eth9",
		},
		"a loop":                     {config: doc("Bridge", "a", "links: [b], "+address) + doc("Bridge", "b", "links: [a]")},
		"an alias":                   {config: alias("net0", byMAC(linkMAC)) + doc("Link", "net0", address)},
		"an alias of another MAC":    {config: alias("net0", byMAC(other)) + doc("Link", "net0", address), want: "net0"},
		"aliases by driver":          {config: alias("net%d", `link.driver == "igb"`) + doc("Link", "net0", address)},
		"the shared address":         {config: doc("Layer2VIP", "10.0.0.9", "link: ens18"), want: "its virtual IP address on the link ens18"},
		"the older form":             {config: device("interface: ens18, " + older), want: "ens18"},
		"its VLAN":                   {config: device("interface: eth0, vlans: [{vlanId: 2, " + older + "}]")},
		"its VLAN on a missing link": {config: device("interface: ens18, vlans: [{vlanId: 2, " + older + "}]"), want: "ens18"},
		"its bond":                   {config: device("interface: bond0, bond: {deviceSelectors: [{driver: igb}]}, " + older)},
		"its selector":               {config: device("deviceSelector: {hardwareAddr: '" + other + "'}, " + older), want: "MAC address " + other},
		"its shared address":         {config: device("interface: ens18, dhcp: true, vip: {ip: 10.0.0.9}"), want: "virtual"},
		"its lease beside defaults":  {config: device("interface: ens18, dhcp: true")},
		"a name of the next system":  {config: device("interface: ens18, " + older), mayRename: true},
		"which it would not get":     {config: doc("Link", "ens18", address), mayRename: true, want: "ens18"},
	} {
		config := secrets.NewValue([]byte(strings.TrimSuffix(c.config, "---\n")))
		got, err := MissingLink(config, netip.MustParsePrefix("10.0.0.0/24"), links, c.mayRename)
		if err != nil || (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q: %v", name, got, c.want, err)
		}
	}
}
