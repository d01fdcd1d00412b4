package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Adopter is implemented by clouds on which existing machines can get identity tags.
type Adopter interface {
	// AdoptMachines adds the owner's identity tags to every machine that has req.Tag, all of
	// req.Also and no identity yet. It returns all machines of the owner, as ListMachines does. The
	// id of a machine is derived from the cloud's id, so that a repetition changes nothing.
	// Machines of other owners are not changed; no machine is created or deleted.
	AdoptMachines(ctx context.Context, req AdoptRequest) ([]Machine, error)
}

// AdoptRequest selects machines by their tags.
type AdoptRequest struct {
	Owner Owner
	Role  cluster.Role
	Tag   cluster.Tag
	// Also are further tags that the machines must carry.
	Also []cluster.Tag
}

// NodeLabels is implemented by clouds whose controllers add labels to nodes.
type NodeLabels interface {
	// NodeLabels returns the labels that every node in a zone gets, sorted by key. It makes no
	// requests.
	NodeLabels(zone string) []cluster.Tag
}

// AccountLabels is implemented by clouds whose controllers add labels that differ between accounts.
type AccountLabels interface {
	// AccountLabels returns those that every node in a zone gets. It only reads, and leaves out what the account does not tell.
	AccountLabels(ctx context.Context, zone string) ([]cluster.Tag, error)
}
