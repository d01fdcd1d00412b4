package cluster

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// PoolKind is the kind of the file of a pool.
const PoolKind = "MachinePool"

// Pool lists machines that exist already and wait in Talos' maintenance mode. Several clusters may name the same file.
type Pool struct {
	// APIVersion is "ichor.dev/v1alpha1".
	APIVersion string `json:"apiVersion" jsonschema:"enum=ichor.dev/v1alpha1"`
	// Kind is "MachinePool".
	Kind string   `json:"kind" jsonschema:"enum=MachinePool"`
	Spec PoolSpec `json:"spec"`
}

// PoolSpec has the machines of a pool.
type PoolSpec struct {
	// TrustNetwork lets machines with a public address get their config without a fingerprint.
	TrustNetwork bool `json:"trustNetwork,omitempty"`
	// Network is that of the machines with a staticAddress, which then need no patch for it.
	Network *PoolNetwork `json:"network,omitempty"`
	// Machines are taken in this order.
	Machines []PoolMachine `json:"machines"`
}

// PoolMachine is one machine of a pool.
type PoolMachine struct {
	// Name is a DNS label, and the name of the machine's node.
	Name string `json:"name"`
	// Address is the IP address at which the machine answers in maintenance mode.
	Address string `json:"address"`
	// StaticAddress is the IP address that it has as a node, by the pool's network or by its patches. It may equal address.
	StaticAddress string `json:"staticAddress,omitempty"`
	// MAC is the permanent address of one of its network interfaces. It identifies the machine.
	MAC string `json:"mac"`
	// BondMACs are the permanent addresses of the other members of the bond of the pool's network.
	BondMACs []string `json:"bondMACs,omitempty"`
	// UUID is that of its firmware. If given, it must match, too.
	UUID string `json:"uuid,omitempty"`
	// Serial is its serial number. If given, it must match, too.
	Serial string `json:"serial,omitempty" text:"free"`
	// Flavor is any name for machines that can replace each other. Groups choose by it.
	Flavor string `json:"flavor"`
	// Zone limits the machine to groups of that zone.
	Zone string `json:"zone,omitempty"`
	// Arch is amd64 (default) or arm64.
	Arch string `json:"arch,omitempty" jsonschema:"enum=amd64,enum=arm64"`
	// CPUs is the number of its processors, for the Cluster Autoscaler.
	CPUs int `json:"cpus,omitempty"`
	// MemoryMiB is its memory, for the Cluster Autoscaler.
	MemoryMiB int `json:"memoryMiB,omitempty"`
	// Schematic is the id of a schematic of the Image Factory, which the machine runs instead of the schematic or extensions of its group.
	Schematic string `json:"schematic,omitempty" jsonschema:"pattern=^[0-9a-f]{64}$"`
	// Installer is an installer image of its own, instead of a schematic. Without a tag it gets the cluster's version of Talos as one.
	Installer string `json:"installer,omitempty"`
	// Disk is the disk on which Talos is installed: "wwid:…", "serial:…" or "path:…". It is required if there are several.
	Disk string `json:"disk,omitempty" text:"free"`
	// Erase names that disk again, to allow one installation over the data on it.
	Erase string `json:"erase,omitempty" text:"free"`
	// DataDisksFor is a cluster that may take the machine with the data that another cluster has left in its volumes and on its other disks.
	DataDisksFor string `json:"dataDisksFor,omitempty"`
	// Patches are strategic-merge config patches for this machine, applied after those of its group. In a stored pool all are inline.
	Patches []Source `json:"patches,omitempty"`

	// Network is that of its pool if it has a StaticAddress. Decoding sets it.
	Network *PoolNetwork `json:"-"`
}

// Named returns the machine with a name.
func (p Pool) Named(name string) (PoolMachine, bool) {
	if i := slices.IndexFunc(p.Spec.Machines, func(m PoolMachine) bool { return m.Name == name }); i >= 0 {
		return p.Spec.Machines[i], true
	}
	return PoolMachine{}, false
}

// Prefixes of the identifiers of disks.
const (
	DiskByWWID   = "wwid:"
	DiskBySerial = "serial:"
	DiskByPath   = "path:"
)

// Identity is what tells a machine from others.
type Identity struct {
	MAC    string `json:"mac"`
	UUID   string `json:"uuid,omitempty"`
	Serial string `json:"serial,omitempty"`
}

// Identity returns that of the entry.
func (m PoolMachine) Identity() Identity {
	return Identity{MAC: strings.ToLower(m.MAC), UUID: strings.ToLower(m.UUID), Serial: m.Serial}
}

func (i Identity) String() string {
	out := "MAC " + i.MAC
	if i.UUID != "" {
		out += ", UUID " + i.UUID
	}
	if i.Serial != "" {
		out += fmt.Sprintf(", serial %q", i.Serial)
	}
	return out
}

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
