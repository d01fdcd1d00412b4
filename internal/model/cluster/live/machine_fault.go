package live

import (
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// MachineFault is a problem of a machine that its Node object does not show.
type MachineFault struct {
	Node string    `json:"node"`
	Kind FaultKind `json:"kind"`
	// MachineID tells the node from a later one of its name.
	MachineID string `json:"machineID"`
	// Volume and Service are empty for a fault of the whole machine.
	Volume  string `json:"volume,omitempty"`
	Service string `json:"service,omitempty"`
	// Since is when it was first seen; zero if that is not known.
	Since time.Time `json:"since,omitzero"`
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
	// FaultNoDisk is a volume that no disk suits. On a pool people may want that, with one patch for machines with and without a data disk.
	FaultNoDisk FaultKind = "no-disk"
	// FaultBoot is a node that stays in Talos' stage booting, and FaultService one of its services that stays down later.
	FaultBoot    FaultKind = "boot"
	FaultService FaultKind = "service"
	// FaultIdentity is a node with other hardware than its entry names.
	FaultIdentity FaultKind = "identity"
	// FaultVIP is a control plane that cannot take the virtual IP address.
	FaultVIP FaultKind = "vip"
)

// Same reports whether two reads have found the same fault.
func (f MachineFault) Same(o MachineFault) bool {
	o.What, o.Since = f.What, f.Since
	return f == o
}

// OfHardware reports whether only a pool can tell the fault, by comparing the machine with its entry.
func (f MachineFault) OfHardware() bool {
	return f.Volume == "" && f.Kind != FaultBoot && f.Kind != FaultService
}

// NodeHealth is what Talos reports of a node's boot, services and volumes. Its durations are by the node's own clock.
type NodeHealth struct {
	BootID string
	// Stage is that of NodeProbe.
	Stage  string
	Uptime time.Duration
	// Down are the services that should be up and are not, by id.
	Down []DownService
	// Open and Pending are the ids of the user, raw and swap volumes that can be used, and of those that Talos is still setting up.
	Open, Pending []string
	Failed        []FailedVolume
}

// DownService is a service of Talos that waits, has failed, or fails its health check.
type DownService struct {
	ID, Why string
	// For is the time since it was last up for more than a moment.
	For time.Duration
}
