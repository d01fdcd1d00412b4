package cluster

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
)

// PoolNetwork is the network of the machines that have a staticAddress, and no patch that gives them an address.
type PoolNetwork struct {
	// Gateway is the IPv4 address of the default route.
	Gateway string `json:"gateway"`
	// Nameservers are the IP addresses of DNS servers. Those of a patch take precedence.
	Nameservers []string `json:"nameservers,omitempty"`
	// PrefixLength is that of the machines' addresses. It defaults to that of the cluster's spec.network.cidr.
	PrefixLength int `json:"prefixLength,omitempty" jsonschema:"minimum=1,maximum=31"`
	// VLAN is the ID of a tagged VLAN that has the addresses.
	VLAN int `json:"vlan,omitempty" jsonschema:"minimum=1,maximum=4094"`
	// Bond is the mode of a bond of each machine's mac and bondMACs, such as active-backup or 802.3ad.
	Bond string `json:"bond,omitempty"`
}

// PoolNetworkField is the path by which messages name the network of a pool.
const PoolNetworkField = PoolField + ".spec.network"

// Field returns the path by which messages name the entry of a machine.
func (m PoolMachine) Field() string { return PoolField + "[" + m.Name + "]" }

// FixedAddress is what a pool says about the network of one machine.
type FixedAddress struct {
	PoolNetwork
	Address netip.Addr
	// MACs are those of its links: the entry's mac, and the other members of its bond.
	MACs []string
}

// FixedAddress returns the network that the pool has for a machine; ok is false if it has none.
func (m PoolMachine) FixedAddress() (_ FixedAddress, ok bool) {
	address, _ := netip.ParseAddr(m.StaticAddress)
	if m.Network == nil || !address.Is4() {
		return FixedAddress{}, false
	}
	return FixedAddress{*m.Network, address, append([]string{m.MAC}, m.BondMACs...)}, true
}

// networkPatch returns the FixedAddress of a machine as JSON; nil if it has none.
func (m PoolMachine) networkPatch() []byte {
	fixed, ok := m.FixedAddress()
	if !ok {
		return nil
	}
	body, _ := json.Marshal(fixed) // strings and numbers always encode
	return body
}

// SameNetwork reports whether two entries have the same FixedAddress, or none.
func (m PoolMachine) SameNetwork(other PoolMachine) bool {
	return slices.Equal(m.networkPatch(), other.networkPatch())
}

// CutFixedAddress takes the FixedAddress out of the patches of a node; nil if they have none. It becomes documents of a config only
// after all patches, since their form depends on the cluster's network and on what these have set.
func CutFixedAddress(patches []Patch) ([]Patch, *FixedAddress, error) {
	i := slices.IndexFunc(patches, func(p Patch) bool { return p.Field == PoolNetworkField })
	if i < 0 {
		return patches, nil, nil
	}
	fixed := new(FixedAddress)
	return slices.Concat(patches[:i], patches[i+1:]), fixed, json.Unmarshal(patches[i].Body, fixed)
}

// bondModes are those of Linux (nethelpers.BondMode of Talos).
var bondModes = []string{"active-backup", "802.3ad", "balance-rr", "balance-xor", "broadcast", "balance-tlb", "balance-alb"}

// network checks the network of a pool, which may be nil.
func (v poolCheck) network(n *PoolNetwork) {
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
		v.unique(Indexed(field+".nameservers", i), "DNS", &n.Nameservers[i], func(text string) (canonical, why string) {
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
func (v poolCheck) links(field string, m *PoolMachine, n *PoolNetwork) {
	if m.StaticAddress != "" {
		m.Network = n
	}
	for i := range m.BondMACs {
		v.unique(Indexed(field+".bondMACs", i), "MAC", &m.BondMACs[i], machineMAC)
	}
	switch {
	case len(m.BondMACs) == 0:
	case n == nil || n.Bond == "":
		v.problems.Add(field+".bondMACs", "needs a bond; set spec.network.bond to its mode, such as active-backup, or remove it")
	case m.StaticAddress == "":
		v.problems.Add(field+".bondMACs", "needs staticAddress, since only machines with one get the bond; add that, or remove it")
	}
}
