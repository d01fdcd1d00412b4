package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Comparer is implemented by clouds that can say how a cluster's resources differ from what it needs. Its methods change
// nothing.
type Comparer interface {
	// CompareResource returns the settings of an existing resource that EnsureResource would correct for the step.
	CompareResource(ctx context.Context, req EnsureResourceRequest, r Resource) ([]Deviation, error)
	// CompareMembers returns what SyncMembers would change for the request.
	CompareMembers(ctx context.Context, req SyncMembersRequest) ([]Deviation, error)
}

// DiskSizer is implemented by clouds whose list of machines lacks the sizes of disks.
type DiskSizer interface {
	// SetDiskSizes sets Details.DiskGiB and DataGiB of listed machines. They stay 0 for those whose root volume the cloud does not show.
	SetDiskSizes(ctx context.Context, machines []Machine) error
}

// Deviation is a setting of a resource that is not as wanted.
type Deviation struct {
	// Text describes it, beginning with a verb: "does not admit 192.0.2.0/24".
	Text string
	// ByHand says what a person has to do; empty if the provider corrects it.
	ByHand remedy.Remedy
}
