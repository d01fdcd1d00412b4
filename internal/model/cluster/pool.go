package cluster

import "slices"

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
