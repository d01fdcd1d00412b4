package cloud

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Retaker is implemented by a Pool, whose machines return after a reset or a repair.
type Retaker interface {
	// Reserve keeps a machine for its present group for a while after it has been given back. Safe to repeat. Errors: NotFound; Conflict when
	// another process has changed the machine meanwhile.
	Reserve(ctx context.Context, ref MachineRef) error
	// IsUnreachable reports whether no node answers with the identity of a claim. It is false if that could not be asked.
	IsUnreachable(ctx context.Context, c cluster.Claim) bool
}
