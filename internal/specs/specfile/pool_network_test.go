package specfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// networkCase is a cluster of two control planes, a at 10.0.0.11 and b at 10.0.0.12.
type networkCase struct {
	// patch is that of a, or with shared that of all nodes or of the control planes.
	patch, shared string
	// entry are further fields of a, address replaces its address, and network is that of the pool.
	entry, address, network string
	// refused and warned are parts of the only problem or warning.
	refused, warned string
}

func (c networkCase) read(t *testing.T, version string) (problems, warnings input.Problems) {
	t.Helper()
	patches := map[string]string{c.shared: ", patches: [{file: patch.yaml}]"}
	if c.patch == "" {
		patches = nil
	}
	if c.address == "" {
		c.address = "10.0.0.11"
	}
	if c.network != "" {
		c.network = "  network: {" + c.network + "}\n"
	}
	pool := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  machines:
  - {name: a, address: '%s', mac: 52-54-00-00-00-01, flavor: small%s%s}
  - {name: b, address: 10.0.0.12, mac: 52-54-00-00-00-02, flavor: small}
%s`, c.address, c.entry, patches[""], c.network)
	r := Reader{Files: Beside(fstest.MapFS{"prod/pool.yaml": {Data: []byte(pool)}, "prod/patch.yaml": {Data: []byte(c.patch)}}, "prod")}
	l, err := r.Read(t.Context(), fmt.Appendf(nil, `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: machines, pool: {file: pool.yaml}}
  talos: {version: %s%s}
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.0.0.0/24, adminCIDRs: [10.0.0.0/24]}
  endpoint: {vip: 10.0.0.10}
  controlPlane: {replicas: 1, flavor: small%s}
`, version, patches["talos"], patches["controlPlane"]))
	problems, ok := errors.AsType[input.Problems](err)
	if err != nil && !ok {
		t.Fatal(err)
	}
	return problems, l.Warnings
}

func (c networkCase) check(t *testing.T, name string) {
	t.Helper()
	for _, version := range []string{"v1.13.5", "v1.14.1"} {
		problems, warnings := c.read(t, version)
		is := func(found input.Problems, want string) bool {
			return len(found) == min(len(want), 1) && (want == "" || strings.Contains(found[0].String(), want))
		}
		if !is(problems, c.refused) || !is(warnings, c.warned) {
			t.Errorf("%s, %s:\nproblems: %v\nwarnings: %v", name, version, problems, warnings)
		}
	}
}

func networkDocument(kind, fields string) string {
	return "---\n{apiVersion: v1alpha1, kind: " + kind + ", " + fields + "}\n"
}

func interfaces(list string) string { return "machine: {network: {interfaces: [" + list + "]}}" }

func TestStaticAddressesOfPatches(t *testing.T) {
	const moved = ", staticAddress: 10.0.0.21"
	for form, static := range map[string]func(string) string{
		"interfaces": func(a string) string { return interfaces("{interface: eth0, addresses: [" + a + "/24]}") },
		"its VLAN": func(a string) string {
			return interfaces("{interface: eth0, vlans: [{vlanId: 7, cidr: " + a + "/24}]}")
		},
		"LinkConfig": func(a string) string {
			return networkDocument("LinkConfig", "name: eth0, addresses: [{address: "+a+"/24}]")
		},
		"BridgeConfig": func(a string) string {
			return networkDocument("BridgeConfig", "name: br0, links: [eth0], addresses: [{address: "+a+"/24}]")
		},
	} {
		for name, c := range map[string]networkCase{
			"its address":          {patch: static("10.0.0.11")},
			"its static address":   {patch: static("10.0.0.21"), entry: moved},
			"from another network": {patch: static("10.0.0.21"), entry: moved, address: "192.168.0.5"},
			"reached by IPv6":      {patch: static("10.0.0.21"), address: "2001:db8::5"},
			"no staticAddress": {patch: static("10.0.0.21"), refused: `spec.cloud.pool[a].patches[0] (prod/pool.yaml:5): gives a the address 10.0.0.21, ` +
				`but Ichor looks for it at 10.0.0.11; set staticAddress: "10.0.0.21" for a`},
			"another staticAddress": {patch: static("10.0.0.22"), entry: moved, refused: "looks for it at 10.0.0.21"},
			"that of b":             {patch: static("10.0.0.12"), refused: "which b has, too"},
			"the VIP":               {patch: static("10.0.0.10"), refused: "that is spec.endpoint.vip"},
			"for all nodes":         {patch: static("10.0.0.11"), shared: "talos", refused: "spec.talos.patches[0] (line 6): gives several machines the same"},
			"for the group":         {patch: static("10.0.0.21"), shared: "controlPlane", entry: moved, refused: "spec.controlPlane.patches[0] (line 10)"},
		} {
			c.check(t, form+", "+name)
		}
	}
}

func TestDHCPAndOtherNetworks(t *testing.T) {
	storage := networkDocument("LinkConfig", "name: eth1, addresses: [{address: 10.9.0.1/24}]")
	lease := networkDocument("DHCPv4Config", "name: eth0")
	for name, c := range map[string]networkCase{
		"a document turns DHCP off":  {patch: storage, refused: "default DHCP off on all links"},
		"also one for all nodes":     {patch: networkDocument("DHCPv6Config", "name: eth0"), shared: "talos", refused: "spec.talos.patches[0]"},
		"and another turns it on":    {patch: storage + lease},
		"the older form leaves it":   {patch: interfaces("{interface: eth1, addresses: [10.9.0.1/24]}")},
		"unless it selects the link": {patch: interfaces("{deviceSelector: {permanentAddr: '52:54:00:00:00:01'}, mtu: 9000}"), refused: "add dhcp: true"},
		"or all links":               {patch: interfaces("{deviceSelector: {physical: true}, mtu: 9000}"), shared: "talos", refused: "add dhcp: true"},
		"or may do so":               {patch: interfaces("{interface: eth0, mtu: 9000}"), warned: "add dhcp: true"},
		"an address beside a lease":  {patch: interfaces("{interface: eth0, dhcp: true, addresses: [10.0.0.21/24]}")},
		"NAT":                        {patch: interfaces("{interface: eth0, addresses: [10.0.0.21/24]}"), address: "203.0.113.5"},
		"perhaps NAT": {
			patch: networkDocument("LinkConfig", "name: eth0, addresses: [{address: 10.0.0.21/24}]"), address: "203.0.113.5", warned: "only through NAT",
		},
		"one address on all loopbacks": {patch: interfaces("{interface: lo, addresses: [10.0.0.99/32]}"), shared: "talos"},
		"one on a second network":      {patch: storage + lease, shared: "talos", warned: "the same address"},
		"a staticAddress alone":        {entry: ", staticAddress: 10.0.0.21", warned: "[a].staticAddress (prod/pool.yaml:5): has no effect"},
	} {
		c.check(t, name)
	}
}

func TestVIPThatWouldBeOnAnotherLink(t *testing.T) {
	const advice = "kind: Layer2VIPConfig, name: 10.0.0.10, link: "
	bond := networkDocument("BondConfig", "name: bond0, links: [eth0, eth1], bondMode: active-backup") + networkDocument("DHCPv4Config", "name: bond0")
	vlan := interfaces("{interface: eth0, dhcp: true, vlans: [{vlanId: 20, dhcp: true}]}")
	for name, c := range map[string]networkCase{
		"a VLAN of a selected link": {
			patch: interfaces("{deviceSelector: {physical: true}, vlans: [{vlanId: 20, addresses: [10.0.0.11/24]}]}"), refused: advice + "LINK.20}",
		},
		"a selected link":        {patch: interfaces("{deviceSelector: {physical: true}, addresses: [10.0.0.11/24]}")},
		"a bond with DHCP":       {patch: bond, refused: advice + "bond0}"},
		"in the older form":      {patch: interfaces("{interface: bond0, dhcp: true, bond: {mode: 802.3ad, interfaces: [eth0]}}"), refused: advice + "bond0}"},
		"with the advised patch": {patch: bond + networkDocument("Layer2VIPConfig", "name: 10.0.0.10, link: bond0")},
		"a VLAN with DHCP":       {patch: vlan, address: "192.168.0.5", refused: advice + "eth0.20}"},
		"for a second network":   {patch: vlan},
	} {
		c.check(t, name)
	}
}

func TestNetworkOfAPool(t *testing.T) {
	const network, fixed = "gateway: 10.0.0.1, nameservers: [10.0.0.1]", ", staticAddress: 10.0.0.21"
	alias := func(name, match string) string {
		return networkDocument("LinkAliasConfig", "name: "+name+", selector: {match: '"+match+"'}")
	}
	for name, c := range map[string]networkCase{
		"one line":            {entry: fixed},
		"the same address":    {entry: ", staticAddress: 10.0.0.11"},
		"a VLAN on a bond":    {entry: fixed + ", bondMACs: [52-54-00-00-01-01]", network: network + ", vlan: 20, bond: 802.3ad"},
		"a second network":    {entry: fixed, patch: networkDocument("LinkConfig", "name: eth1, addresses: [{address: 10.9.0.1/24}]")},
		"an alias for it":     {entry: fixed, patch: alias("data0", `mac(link.permanent_addr) == "52:54:00:00:01:01"`)},
		"an alias for all":    {entry: fixed, patch: alias("net%d", "true"), refused: "a link has one alias"},
		"DHCP by a patch":     {entry: fixed, patch: interfaces("{interface: eth0, dhcp: true}"), warned: "are not applied"},
		"another network":     {entry: ", staticAddress: 10.0.1.21", refused: "[a].staticAddress (prod/pool.yaml:5): is not in spec.network.cidr"},
		"IPv6":                {entry: ", staticAddress: '2001:db8::5'", warned: "only for IPv4; set it in a patch"},
		"IPv6 by a patch":     {entry: ", staticAddress: '2001:db8::5'", patch: interfaces("{interface: eth0, dhcp: true, addresses: ['2001:db8::5/64']}")},
		"broadcast":           {entry: ", staticAddress: 10.0.0.255", refused: "broadcast address"},
		"the gateway":         {entry: ", staticAddress: 10.0.0.1", refused: "is used twice, first as spec.network.gateway"},
		"a far gateway":       {entry: fixed, network: "gateway: 10.0.1.1, nameservers: [10.0.0.1]", refused: "gateway (prod/pool.yaml:7): is not in"},
		"in a larger network": {entry: fixed, network: "gateway: 10.0.1.1, nameservers: [10.0.0.1], prefixLength: 16"},
		"the VIP as gateway":  {entry: fixed, network: "gateway: 10.0.0.10, nameservers: [10.0.0.1]", refused: "is the gateway"},
		"no gateway":          {entry: fixed, network: "vlan: 2", refused: "spec.network.gateway (line 7): must be"},
		"no name servers":     {entry: fixed, network: "gateway: 10.0.0.1", warned: "has no nameservers"},
		"two lists of them":   {entry: fixed, patch: networkDocument("ResolverConfig", "nameservers: [{address: 1.1.1.1}]"), warned: "has no effect"},
		"a host name":         {network: "gateway: 10.0.0.1, nameservers: [dns.example]", refused: "nameservers[0] (line 7): must be one IP address"},
		"no VLAN ID":          {network: network + ", vlan: 4095", refused: "from 1 to 4094"},
		"no mode":             {network: network + ", bond: lacp", refused: "LACP is 802.3ad"},
		"a bond of one":       {entry: fixed, network: network + ", bond: active-backup", warned: "has no bondMACs"},
		"members of no bond":  {entry: fixed + ", bondMACs: [52-54-00-00-01-01]", refused: "needs a bond"},
		"a member of b":       {entry: fixed + ", bondMACs: [52-54-00-00-00-02]", network: network + ", bond: active-backup", refused: "is used twice"},
	} {
		if c.network == "" {
			c.network = network
		}
		c.check(t, name)
	}
}

func TestPatchesThatCompeteWithTheNetworkOfAPool(t *testing.T) {
	const member, second = "where that address does not work", "addresses: [{address: 203.0.113.5/24}]"
	route := func(more string) string {
		return interfaces("{interface: eth1, addresses: [203.0.113.5/24], routes: [{network: 0.0.0.0/0, gateway: 203.0.113.1" + more + "}]}")
	}
	selected := func(selector string) string {
		return interfaces("{interface: bond0, bond: {mode: 802.3ad, deviceSelectors: [{" + selector + "}]}}")
	}
	bond := func(fields string) string { return networkDocument("BondConfig", "bondMode: 802.3ad, "+fields) }
	for name, c := range map[string]networkCase{
		"a bridge of its link":     {patch: networkDocument("BridgeConfig", "name: br0, links: [ichor0]"), refused: member},
		"a bond of all links":      {patch: selected("physical: true"), refused: member},
		"a bond of its link":       {patch: selected("permanentAddr: '52:54:00:00:00:01'"), refused: member},
		"a bond of another":        {patch: selected("permanentAddr: '52:54:00:00:01:01'")},
		"a bond of some links":     {patch: bond("name: bond0, links: [eth0, eth1]"), warned: "staticAddress does not go there"},
		"a bond of second network": {patch: bond("name: bond0, links: [eth2, eth3], " + second)},
		"with the advised address": {patch: networkDocument("BridgeConfig", "name: br0, links: [eth0], addresses: [{address: 10.0.0.21/24}]")},
		"settings of Ichor's bond": {
			patch: bond("name: ichor-bond, links: [ichor0, ichor1], lacpRate: fast"), entry: ", bondMACs: [52-54-00-00-01-01]", network: ", bond: 802.3ad",
		},
		"a second default route":  {patch: route(""), refused: "the same metric"},
		"in a document":           {patch: networkDocument("LinkConfig", "name: eth1, routes: [{gateway: 203.0.113.1}], "+second), refused: "the same metric"},
		"with the advised metric": {patch: route(", metric: 512")},
		"another route":           {patch: strings.Replace(route(""), "0.0.0.0/0", "198.51.100.0/24", 1)},
	} {
		c.entry, c.network = ", staticAddress: 10.0.0.21"+c.entry, "gateway: 10.0.0.1, nameservers: [10.0.0.1]"+c.network
		c.check(t, name)
	}
}

func TestRegionLabelOnAPool(t *testing.T) {
	const region = "topology.kubernetes.io/region: main"
	if _, problems := readPool(t, Reader{}, "replicas: 1,", "replicas: 1, labels: {"+region+"},", "max: 2", "max: 2, labels: {"+region+"}",
		bond, "machine: {nodeLabels: {"+region+"}}"); len(problems) > 0 {
		t.Error(problems)
	}
	if _, problems := readPool(t, Reader{}, "max: 2", "max: 2, labels: {topology.kubernetes.io/zone: a}"); len(problems) != 1 {
		t.Errorf("the zone, which Ichor sets: %v", problems)
	}
}

// inlinePool is a spec with some endpoint and one machine.
func inlinePool(endpoint, network, entry string) string {
	pool := "{apiVersion: ichor.dev/v1alpha1, kind: MachinePool, spec: {" + network +
		"machines: [{name: a, address: 10.0.0.11, mac: 52-54-00-00-00-01, flavor: small, " + entry + "}]}}"
	spec, _, _ := strings.Cut(specOnPool, "  nodeGroups")
	return strings.NewReplacer("file: lab/pool.yaml", fmt.Sprintf("inline: %q", pool), "vip: 10.0.0.10", endpoint).Replace(spec)
}

func TestEndpointThatAMachineLeaves(t *testing.T) {
	const network, moved = "network: {gateway: 10.0.0.1, nameservers: [10.0.0.1]}, ", "staticAddress: 10.0.0.21"
	patched := moved + ", patches: [{inline: '" + interfaces("{interface: eth0, addresses: [10.0.0.21/24]}") + "'}]"
	for entry, network := range map[string]string{moved: network, patched: ""} {
		problems, _ := verdict(t, Reader{}, inlinePool("address: 10.0.0.11", network, entry))
		wantReasons(t, problems, "write its staticAddress, 10.0.0.21")
		problems, _ = verdict(t, Reader{}, inlinePool("address: 10.0.0.21", network, entry))
		wantReasons(t, problems)
	}
}

func TestAClusterKeepsTheNetworkThatItHas(t *testing.T) {
	patch := "patches: [{inline: '" + interfaces("{interface: bond0, dhcp: true, bond: {mode: 802.3ad, interfaces: [eth0]}}") + "'}]"
	r := withCluster(t, inlinePool("vip: 10.0.0.10", "", patch))
	problems, warnings := verdict(t, r, inlinePool("vip: 10.0.0.10", "", "cpus: 4, "+patch))
	wantReasons(t, problems)
	wantReasons(t, warnings, "the cluster has it already")
}
