package machineconfig

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

const secondMAC = "52:54:00:00:00:02"

// entryWith has the static address 10.100.0.21 and some patches.
func entryWith(n *cluster.PoolNetwork, patches ...string) cluster.PoolMachine {
	m := cluster.PoolMachine{Name: "node1", MAC: linkMAC, StaticAddress: "10.100.0.21", Network: n}
	if n != nil && n.Bond != "" {
		m.BondMACs = []string{secondMAC}
	}
	for _, p := range patches {
		m.Patches = append(m.Patches, cluster.Source{Inline: p})
	}
	return m
}

// asMachined reads the documents of a config as machined's network controllers do, on a machine with the links eth0 to eth2.
func asMachined(t *testing.T, cfg coreconfig.Provider) string {
	t.Helper()
	names := map[string]string{}
	for i, text := range []string{linkMAC, secondMAC, "52:54:00:00:00:03"} {
		mac, _ := net.ParseMAC(text)
		first, _ := net.ParseMAC(linkMAC) // all members of a bond show it
		for _, alias := range cfg.NetworkLinkAliasConfigs() {
			link := &networkpb.LinkStatusSpec{PermanentAddr: mac, HardwareAddr: first}
			if succeeds[bool](t)(alias.LinkSelector().EvalBool(celenv.LinkLocator(), map[string]any{"link": link})) {
				names[alias.Name()] += fmt.Sprint("eth", i)
			}
		}
	}
	var out []string
	for _, link := range cfg.NetworkCommonLinkConfigs() {
		switch l := link.(type) {
		case config.NetworkBondConfig:
			names[l.Name()] = fmt.Sprintf("%s(%s,%s)", l.Mode(), names[l.Links()[0]], names[l.Links()[1]])
		case config.NetworkVLANConfig:
			names[l.Name()] = fmt.Sprint(names[l.ParentLink()], ".", l.VLANID())
		}
		out = append(out, names[link.Name()]+" is up")
		for _, a := range link.Addresses() {
			out = append(out, "has "+a.Address().String())
		}
		for _, r := range link.Routes() {
			if !r.Destination().IsPresent() {
				out = append(out, "default via "+r.Gateway().ValueOrZero().String())
			}
		}
	}
	for _, vip := range cfg.NetworkVirtualIPConfigs() {
		out = append(out, "VIP on "+names[vip.Link()])
	}
	for _, r := range cfg.NetworkResolverConfig().Resolvers() {
		out = append(out, "DNS "+r.Addr.String())
	}
	return strings.Join(out, ", ")
}

func TestFixedAddress(t *testing.T) {
	const has, dns = " is up, has 10.100.0.21/24, default via 10.100.0.1, VIP on ", ", DNS 10.100.0.2, DNS 9.9.9.9"
	const bond = "802.3ad(eth0,eth1)"
	for _, v := range versions {
		for want, n := range map[string]cluster.PoolNetwork{
			"eth0" + has + "eth0" + dns:                                     {},
			"eth0 is up, eth0.20" + has + "eth0.20" + dns:                   {VLAN: 20},
			bond + has + bond + dns:                                         {Bond: "802.3ad"},
			bond + " is up, " + bond + ".4094" + has + bond + ".4094" + dns: {Bond: "802.3ad", VLAN: 4094},
			"eth0" + strings.Replace(has, "/24", "/16", 1) + "eth0" + dns:   {PrefixLength: 16},
		} {
			n.Gateway, n.Nameservers = "10.100.0.1", []string{"10.100.0.2", "9.9.9.9"}
			req := poolRequest(t, v, cluster.RoleControlPlane, "wwid:1")
			req.Patches = entryWith(&n).OwnPatches()
			cfg := rendered(t, req)
			diff := cmp.Diff(want, asMachined(t, cfg))
			if diff != "" || validateIn(runtimeMode{metal: true}, cfg) != "" || !cfg.NetworkHostDNSConfig().HostDNSEnabled() {
				t.Errorf("%s, %+v:\n%s", v.contract, n, diff)
			}
		}
	}
}

func TestFixedAddressIsOnTheLinkThatWasInTheNetwork(t *testing.T) {
	req := poolRequest(t, versions[0], cluster.RoleWorker, "wwid:1")
	entry := entryWith(&cluster.PoolNetwork{Gateway: "10.100.0.1"})
	entry.MAC = secondMAC
	req.Patches = entry.OwnPatches()
	if got := asMachined(t, rendered(t, req)); !strings.HasPrefix(got, "eth0 is up, has") {
		t.Error(got)
	}
}

func TestNameServersBesidePatches(t *testing.T) {
	n := &cluster.PoolNetwork{Gateway: "10.100.0.1", Nameservers: []string{"10.100.0.2"}}
	for patch, want := range map[string]string{
		"machine: {network: {searchDomains: [lab]}}":                                    "10.100.0.2",
		"apiVersion: v1alpha1\nkind: ResolverConfig\nsearchDomains: {domains: [lab]}":   "10.100.0.2",
		"machine: {network: {nameservers: [1.0.0.1]}}":                                  "1.0.0.1",
		"apiVersion: v1alpha1\nkind: ResolverConfig\nnameservers: [{address: 1.0.0.1}]": "1.0.0.1",
	} {
		req := poolRequest(t, versions[0], cluster.RoleWorker, "wwid:1")
		req.Patches = entryWith(n, patch).OwnPatches()
		if got := asMachined(t, rendered(t, req)); !strings.HasSuffix(got, "10.100.0.1, DNS "+want) {
			t.Errorf("%s: %s", patch, got)
		}
	}
}

func TestPatchesWithAnAddressKeepTheirConfig(t *testing.T) {
	for _, v := range versions {
		for _, patch := range []string{
			"machine: {network: {interfaces: [{deviceSelector: {physical: true}, addresses: [10.100.0.21/24]}]}}",
			"machine: {network: {interfaces: [{interface: eth0, vlans: [{vlanId: 7, dhcp: true}]}]}}",
			"apiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\naddresses: [{address: 10.100.0.21/24}]",
			"apiVersion: v1alpha1\nkind: DHCPv4Config\nname: eth0",
		} {
			req := poolRequest(t, v, cluster.RoleControlPlane, "wwid:1")
			req.Patches = entryWith(nil, patch).OwnPatches()
			before := mustRender(t, req).UserData.Reveal()
			req.Patches = entryWith(&cluster.PoolNetwork{Gateway: "10.100.0.1", Nameservers: []string{"10.100.0.2"}, VLAN: 3}, patch).OwnPatches()
			if !slices.Equal(before, mustRender(t, req).UserData.Reveal()) {
				t.Errorf("%s: the pool's network changes the config of\n%s", v.contract, patch)
			}
		}
	}
}

// A config is rendered for each kind of node, so fixed addresses must not add kinds.
func TestFixedAddressesAreOneKindOfNode(t *testing.T) {
	spec := poolRequest(t, versions[0], cluster.RoleControlPlane, "wwid:1").Spec
	spec.ControlPlane.Flavor, spec.Network.CIDR = "small", "10.100.0.0/16"
	pool := "apiVersion: ichor.dev/v1alpha1\nkind: MachinePool\nspec:\n  network: {gateway: 10.100.0.1, nameservers: [10.100.0.1]}\n  machines:\n"
	for i := range validate.MaxPoolMachines {
		pool += fmt.Sprintf("  - {name: n%d, address: 10.100.%d.%d, staticAddress: 10.100.%[2]d.%[3]d, mac: '5254%08[1]x', flavor: small}\n",
			i, 1+i/250, 1+i%250)
	}
	sets := PatchSets(spec, map[string][]byte{cluster.PoolField: []byte(pool)})
	found := succeeds[validate.Review](t)(ValidatePatches("demo", spec, sets))
	if len(sets) != 1+len(spec.NodeGroups) || len(sets[0].machines) != validate.MaxPoolMachines || !cmp.Equal(found, validate.Review{}) {
		t.Errorf("%d kinds, the first with %d machines: %v", len(sets), len(sets[0].machines), found)
	}
}
