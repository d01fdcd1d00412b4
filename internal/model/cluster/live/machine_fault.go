package live

import (
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MachineFault is a problem of a machine that its Node object does not show.
type MachineFault struct {
	Node string    `json:"node"`
	Kind FaultKind `json:"kind"`
	// MachineID tells the node from a later one of its name.
	MachineID string `json:"machineID"`
	// Volume, Service and Link are empty for a fault of the whole machine.
	Volume  string `json:"volume,omitempty"`
	Service string `json:"service,omitempty"`
	Link    string `json:"link,omitempty"`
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
	// FaultNoLink is a link that the config names and the machine lacks, and FaultLinkDown one without a carrier.
	FaultNoLink   FaultKind = "no-link"
	FaultLinkDown FaultKind = "link-down"
	// FaultImage is a node that runs another version or schematic of Talos than the record gives it.
	FaultImage FaultKind = "image"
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
	return f.Kind == FaultIdentity || f.Kind == FaultVIP
}

// NodeHealth is what Talos reports of a node's boot, image, services, volumes and links. Its durations are by the node's own clock.
type NodeHealth struct {
	BootID string
	// Stage is that of NodeProbe.
	Stage  string
	Uptime time.Duration
	System cluster.System
	// Links are those that its config names, in the order of the config.
	Links []NamedLink
	// Down are the services that should be up and are not, by id.
	Down []DownService
	// Open and Pending are the ids of the user, raw and swap volumes that can be used, and of those that Talos is still setting up.
	Open, Pending []string
	Failed        []FailedVolume
}

// NamedLink is a link that a config expects its machine to have. Talos does not create it, as it does a bond or a VLAN.
type NamedLink struct {
	// Name is the MAC address if the config selects the link by that.
	Name string
	// Fault is empty while the link is up.
	Fault FaultKind
	// Needed says that a static address does not work for lack of it.
	Needed bool
}

// DownService is a service of Talos that waits, has failed, or fails its health check.
type DownService struct {
	ID, Why string
	// For is the time since it was last up for more than a moment.
	For time.Duration
}
