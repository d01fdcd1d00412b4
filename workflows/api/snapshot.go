package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TypeSnapshotCluster stores a snapshot of a cluster's etcd.
const TypeSnapshotCluster = "SnapshotCluster"

// SnapshotClusterInput names a cluster.
type SnapshotClusterInput struct {
	Cluster string `json:"cluster"`
	// Scheduled is set by the cluster's schedule. The worker deletes the oldest scheduled snapshots, as
	// its settings say, and no others.
	Scheduled bool `json:"scheduled,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *SnapshotClusterInput) UnmarshalJSON(b []byte) error {
	type plain SnapshotClusterInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// SnapshotClusterResult says where the snapshot is stored. RestoreInput accepts it unchanged.
type SnapshotClusterResult struct {
	Cluster cluster.Ref `json:"cluster"`
	wire.StoreSnapshotResult
	Message string `json:"message"`
}

// SecondChoice reports whether the snapshot with this key was scheduled and taken while etcd had no
// leader. An earlier one may have more changes.
func SecondChoice(key string) bool { return wire.SecondChoice(key) }
