package runs

import (
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// Deletes reports whether the run deletes its cluster. One for the volumes of an earlier cluster leaves the phase as it is.
func (l Lifecycle) Deletes() bool {
	return l.Type == api.TypeDeleteCluster && (l.phase == "" || l.phase == cluster.PhaseDeleting || l.phase == cluster.PhaseDeleted)
}
