package api

import (
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ReplicaObjects says which objects a restore or recovery has taken from a replica.
func ReplicaObjects(r cluster.Replica) string {
	switch {
	case r.Complete:
		return "all objects of its replica; no write was lost"
	case r.LastWrite.IsZero():
		return "the objects of the backup that an earlier run has loaded, and what was uploaded since; other writes are lost"
	}
	return "the objects of its replica, whose last write is of " + r.LastWrite.UTC().Format(time.RFC3339) + "; later ones are lost"
}
