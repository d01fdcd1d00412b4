package live

import "github.com/ichor-project/ichor/internal/base/remedy"

// MachineFault is a problem of a pool's machine that its Node object does not show.
type MachineFault struct {
	Node string    `json:"node"`
	Kind FaultKind `json:"kind"`
	// MachineID tells the node from a later one of its name.
	MachineID string `json:"machineID"`
	// Volume is empty for a fault of the whole machine.
	Volume string `json:"volume,omitempty"`
	// What follows the name of the node. It may have an error of Talos, which can differ from read to read.
	What string        `json:"what"`
	Do   remedy.Remedy `json:"do"`
}

// FaultKind is a class of MachineFault.
type FaultKind string

// Kinds of faults.
const (
	// FaultVolume is a volume that exists, and cannot be used.
	FaultVolume FaultKind = "volume"
	// FaultNoDisk is a volume that no disk suits. People may want that, with one patch for machines with and without a data disk.
	FaultNoDisk FaultKind = "no-disk"
	// FaultIdentity is a node with other hardware than its entry names.
	FaultIdentity FaultKind = "identity"
	// FaultVIP is a control plane that cannot take the virtual IP address.
	FaultVIP FaultKind = "vip"
)

// Same reports whether two reads have found the same fault.
func (f MachineFault) Same(o MachineFault) bool {
	o.What = f.What
	return f == o
}
