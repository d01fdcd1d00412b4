// Package cloud is the contract between Ichor and a cloud. Each cloud has a provider in a folder
// below this one. Functions that only some clouds have are interfaces of their own, which callers
// find by type assertion. Limits and names that are known without a request are in
// internal/model/catalog.
//
// Errors are faults (internal/base/fault). An error without a known outcome is Ambiguous for a create
// and Unavailable for a read. NotFound means that a resource is proven not to exist.
package cloud

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Provider is one account of one cloud. All methods can be repeated and can run several times at
// once.
type Provider interface {
	Capabilities() Capabilities
	// EnsureMachine returns the machine with the id req.Spec.ID. If there is none, it creates one
	// if req.Create is set, and otherwise returns a result without a machine. If there are several,
	// it keeps the oldest that has not failed and deletes the others. It never sends more than one create request.
	//
	// Ambiguous means that the machine may have been created or may still be created.
	EnsureMachine(ctx context.Context, req EnsureMachineRequest) (MachineResult, error)
	// GetMachine reads one machine. The error is NotFound only if the machine is proven not to
	// exist. It wraps a Refusal if the cloud has deleted the machine instead of starting it.
	GetMachine(ctx context.Context, ref MachineRef) (Machine, error)
	// ListMachines returns all machines of the owner, sorted by name, or an error; never a part of
	// them.
	ListMachines(ctx context.Context, owner Owner) ([]Machine, error)
	// DeleteMachine requests the deletion of a machine and reports whether it is gone. It is called
	// until it returns true, which it does for a machine that does not exist.
	DeleteMachine(ctx context.Context, ref MachineRef) (gone bool, err error)
	// Flavors lists the sizes of machines that the cloud offers, sorted by name.
	Flavors(ctx context.Context) ([]Flavor, error)
}

// Images is implemented by clouds that import operating system images. Clusters share images: an
// image is found by its content and has one tag for each cluster that uses it. Callers hold the
// image's lock (cluster.ImageID).
type Images interface {
	// EnsureImage returns an image. If there is none, or only a failed one, it starts the import if
	// req.Create is set. It adds the tag of req.User. An image that cannot be imported is refused as Invalid, or its import fails.
	EnsureImage(ctx context.Context, req EnsureImageRequest) (ImageResult, error)
	// GetImage reads the state of an import.
	GetImage(ctx context.Context, id string) (Image, error)
	// ReleaseImage removes the user's tag, and the image if it was the last one. It is called until
	// it returns true.
	ReleaseImage(ctx context.Context, spec ImageSpec, user Owner) (released bool, err error)
	// ListImages returns all images with the user's tag.
	ListImages(ctx context.Context, user Owner) ([]Image, error)
}

// IdempotencyMode is how a cloud prevents that a repeated create makes a second resource.
type IdempotencyMode string

// Modes of idempotency.
const (
	// NativeToken: the cloud deduplicates creates by a client token.
	NativeToken IdempotencyMode = "NativeToken"
	// UniqueName: the cloud refuses a second resource with the same name.
	UniqueName IdempotencyMode = "UniqueName"
	// TagScan: the cloud does neither. A create is repeated only after its tags have not been found
	// for long enough.
	TagScan IdempotencyMode = "TagScan"
)

// Capabilities are properties of a cloud and settings for its use.
type Capabilities struct {
	Idempotency IdempotencyMode `json:"idempotency"`
	// Resources is the mode for infrastructure if it differs from that for machines.
	Resources IdempotencyMode `json:"resources,omitempty"`
	// Settle is how long a create without an answer may still take effect. AbsenceWindow is the
	// least time between the first and the last of the reads that prove that it did not.
	Settle        time.Duration `json:"settle"`
	AbsenceWindow time.Duration `json:"absenceWindow"`
	// CreateTimeout limits one create request. PostWindow is how long after the start of an attempt
	// its create request may be sent.
	CreateTimeout time.Duration `json:"createTimeout"`
	PostWindow    time.Duration `json:"postWindow"`
	// Poll is the time between two reads of something that takes a while.
	Poll time.Duration `json:"poll"`
	// UserDataMax is in bytes, after encoding.
	UserDataMax  int  `json:"userDataMax"`
	UserDataGzip bool `json:"userDataGzip"`
	// UserDataFirst says that user data has only the first YAML document of a machine config. The
	// worker sends the others to the node.
	UserDataFirst bool `json:"userDataFirst,omitempty"`
	// SpreadLimit is the number of machines in one placement group; 0 when the cloud has none.
	SpreadLimit int `json:"spreadLimit"`
	// SpreadAtOnce says that the machines of one placement group can be created at the same time.
	// Otherwise they are created one after the other, because they would compete for the same
	// hosts.
	SpreadAtOnce bool `json:"spreadAtOnce,omitempty"`
	// ProviderIDPrefix is followed by the machine's cloud id in node.spec.providerID.
	ProviderIDPrefix string `json:"providerIDPrefix"`
	// NodesByProviderID says that the cloud's controller does not find a node by the name of its
	// machine, so that Ichor has to set the node's provider ID.
	NodesByProviderID bool `json:"nodesByProviderID,omitempty"`
	// Pool says that the provider implements Pool. StartTimeout is how long its machines may take to install Talos or to reset, with the reboot.
	Pool         bool          `json:"pool,omitempty"`
	StartTimeout time.Duration `json:"startTimeout,omitempty"`
	// Spot says that the cloud has spot machines.
	Spot bool `json:"spot,omitempty"`
	// Firewall says that the cloud filters traffic. Nodes have ingress rules of their own in any case.
	Firewall bool `json:"firewall"`
	// TalosPlatform is Talos' name of the cloud, for example "openstack".
	TalosPlatform string `json:"talosPlatform"`
	// ImageFormat is the suffix of the Image Factory's files that the cloud imports.
	ImageFormat string `json:"imageFormat"`
}

// Owner is the cluster, and the node group if there is one, to which a resource belongs.
type Owner struct {
	Cluster cluster.Ref `json:"cluster"`
	Group   string      `json:"group,omitempty"`
}

// MachineSpec is a request for one machine. All its values are pinned, so that it can be repeated.
type MachineSpec struct {
	// ID is chosen by the workflow and becomes the identity tag.
	ID      string       `json:"id"`
	Name    string       `json:"name"`
	Owner   Owner        `json:"owner"`
	Role    cluster.Role `json:"role"`
	Zone    string       `json:"zone"`
	Flavor  string       `json:"flavor"`
	ImageID string       `json:"imageID"`
	DiskGiB int          `json:"diskGiB"`
	// DataGiB are the sizes of further disks, which are deleted with the machine.
	DataGiB []int `json:"dataGiB,omitempty"`
	// Subnets are ids of private subnets, Networks ids of further networks.
	Subnets  []string `json:"subnets,omitempty"`
	Networks []string `json:"networks,omitempty"`
	// Private requests a machine without a public address.
	Private bool `json:"private,omitempty"`
	// PlacementGroup is the id of the shard's placement group, or empty.
	PlacementGroup string `json:"placementGroup,omitempty"`
	// Spot requests a spot machine, which the cloud may end at any time. It is then gone like one that
	// was deleted.
	Spot bool `json:"spot,omitempty"`
	// Params are parameters of the cloud from Resource.Machine, sorted by key.
	Params []cluster.Tag `json:"params,omitempty"`
	// Attempt is the number of earlier creates whose machine is gone. It is part of the client
	// token, and only the workflow increases it.
	Attempt int           `json:"attempt,omitempty"`
	Tags    []cluster.Tag `json:"tags,omitempty"` // the user's own
	// UserDataSHA256 is the digest of the user data.
	UserDataSHA256 string `json:"userDataSHA256,omitempty"`
}

// AllDataGiB returns the size of the data disks together.
func (s MachineSpec) AllDataGiB() (sum int) {
	for _, size := range s.DataGiB {
		sum += size
	}
	return sum
}

// EnsureMachineRequest requests a machine.
type EnsureMachineRequest struct {
	Spec     MachineSpec
	UserData secrets.Value
	// UserDataFor returns UserData for a machine that is reached at an address which it cannot see. A provider that gives a machine
	// such an address calls it before the create, and sends its result instead. The machine is MachineCreating until the address leads
	// to it. UserDataFor may be nil.
	UserDataFor func(address string) (secrets.Value, error)
	// Target takes the place of UserData for a Pool.
	Target Target
	// Create is set only when no earlier create of this machine can still take effect.
	Create bool
	// Standalone says that Ichor did not create the machine's cluster, so there is no endpoint to which it has to be admitted.
	Standalone bool
}

// MachineResult is the result of EnsureMachine.
type MachineResult struct {
	// Machine is nil if the machine does not exist.
	Machine *Machine `json:"machine,omitempty"`
	Created bool     `json:"created,omitempty"`
	// Removed is the number of duplicates whose deletion was requested.
	Removed int `json:"removed,omitempty"`
}

// MachineRef identifies a machine by the cloud's id, and by its identity tags.
type MachineRef struct {
	Owner Owner  `json:"owner"`
	ID    string `json:"id"`    // machine id
	Cloud string `json:"cloud"` // the cloud's own id
}

// MachineState is the state of a machine in the cloud.
type MachineState string

// States of machines. A state that the provider does not know is MachineUnknown.
const (
	MachineCreating MachineState = "creating"
	MachineRunning  MachineState = "running"
	MachineStopped  MachineState = "stopped"
	MachineDeleting MachineState = "deleting"
	MachineFailed   MachineState = "failed"
	MachineUnknown  MachineState = "unknown"
)

// Machine is a machine as the cloud shows it.
type Machine struct {
	Ref        MachineRef   `json:"ref"`
	Name       string       `json:"name"`
	ProviderID string       `json:"providerID"`
	Role       cluster.Role `json:"role"`
	Zone       string       `json:"zone"`
	Flavor     string       `json:"flavor"`
	ImageID    string       `json:"imageID"`
	State      MachineState `json:"state"`
	// Public and Private are the first addresses of each type, or empty.
	Public    string    `json:"public,omitempty"`
	Private   string    `json:"private,omitempty"`
	CreatedAt time.Time `json:"createdAt"`
	// Note says what a machine waits for that does not run, if the provider knows.
	Note string `json:"note,omitempty"`
	// Refusal is set for a MachineFailed that has never run, if the cloud says so.
	Refusal Refusal `json:"refusal,omitzero"`
	// Details are for comparisons within an activity. They stay out of histories, which hold lists of hundreds of machines.
	Details MachineDetails `json:"-"`
}

// Reported words the state of a machine, in the cloud's own terms if the provider has kept them.
func (m Machine) Reported() string { return cmp.Or(m.Note, "the cloud reports "+string(m.State)) }

// MachineDetails are further settings of a machine, as the cloud shows them. A provider may leave them out.
type MachineDetails struct {
	// DiskGiB is the size of the root volume; 0 if it is not known.
	DiskGiB int
	// DataGiB is that of the disks of MachineSpec.DataGiB together. It is known if DiskGiB is.
	DataGiB int
	// Known says that the provider has set the following fields.
	Known                  bool
	Spot, InPlacementGroup bool
	// Networks are the ids of its networks, in lower case and with spaces between. They may be left out if MachineSpec.Networks are refused.
	Networks string
}

// Flavor is a size of machines.
type Flavor struct {
	Name      string   `json:"name"`
	VCPUs     int      `json:"vcpus"`
	MemoryMiB int      `json:"memoryMiB"`
	GPUs      int      `json:"gpus,omitempty"`
	GPUName   string   `json:"gpuName,omitempty"`
	Arch      string   `json:"arch"` // amd64 or arm64
	Zones     []string `json:"zones,omitempty"`
}

// ImageSpec identifies an image by its content.
type ImageSpec struct {
	// Name consists of schematic, version, platform and architecture.
	Name      string `json:"name"`
	Schematic string `json:"schematic"`
	Version   string `json:"version"`
	Arch      string `json:"arch"`
	URL       string `json:"url"`
	Zone      string `json:"zone"`
}

// EnsureImageRequest requests an image for a cluster.
type EnsureImageRequest struct {
	Spec   ImageSpec `json:"spec"`
	User   Owner     `json:"user"`
	Create bool      `json:"create"`
}

// ImageState is the state of an import.
type ImageState string

// States of images.
const (
	ImageImporting ImageState = "importing"
	ImageReady     ImageState = "ready"
	ImageFailed    ImageState = "failed"
)

// Image is an image as the cloud shows it.
type Image struct {
	ID    string     `json:"id"`
	Name  string     `json:"name"`
	State ImageState `json:"state"`
	// Message is the reason of a failed import.
	Message string   `json:"message,omitempty"`
	Users   []string `json:"users,omitempty"` // cluster uids, sorted
}

// ImageResult is the result of EnsureImage.
type ImageResult struct {
	Image   *Image `json:"image,omitempty"`
	Created bool   `json:"created,omitempty"`
	Removed int    `json:"removed,omitempty"`
}
