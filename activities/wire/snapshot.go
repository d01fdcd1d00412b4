package wire

import (
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SnapshotResult is a snapshot in the store.
type SnapshotResult struct {
	Key    string `json:"key"`
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
}

// StoreSnapshotResult is the stored snapshot.
type StoreSnapshotResult struct {
	Snapshot SnapshotResult `json:"snapshot"`
	// Node is the control plane that gave it; empty when an earlier attempt stored it.
	Node string `json:"node,omitempty"`
	// Leaderless means that the node's member of etcd had no leader and may have old data.
	Leaderless bool `json:"leaderless,omitempty"`
	// Removed counts the older snapshots that were deleted.
	Removed int `json:"removed,omitempty"`
	// Skipped is the reason why nothing was stored.
	Skipped string `json:"skipped,omitempty"`
}

// Names of snapshots consist of the reason, the time and, without a leader, a suffix.
const (
	ScheduledSnapshot = "etcd/scheduled-"
	AskedSnapshot     = "etcd/asked-"
	RestoreSnapshot   = "etcd/" + cluster.BeforeRestore
	SnapshotTime      = "20060102T150405.000Z"
	Leaderless        = cluster.Leaderless
)

// IsScheduled reports whether the snapshot with this key is a scheduled one, which newer ones replace.
func IsScheduled(key string) bool { return strings.Contains(key, "/"+ScheduledSnapshot) }

// SecondChoice reports whether the snapshot with this key is a scheduled one of a member without a
// leader: an older one may have newer data.
func SecondChoice(key string) bool {
	return IsScheduled(key) && strings.HasSuffix(key, Leaderless)
}
