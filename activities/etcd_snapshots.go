package activities

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// Snapshots stores snapshots of etcd beside the secrets of a cluster: before an upgrade, and for the schedules of older releases.
type Snapshots struct {
	Store    Store
	Machines Machines
	Settings SnapshotSettings
}

// SnapshotSettings are the worker's settings for schedules of older releases, which store snapshots beside the
// cluster's secrets.
type SnapshotSettings struct {
	// Interval is the time between two snapshots of a cluster; 0 disables them.
	Interval time.Duration
	// Keep is how many of a cluster's snapshots are kept, at least one.
	Keep int
}

// StoreSnapshotInput names a snapshot by its cluster and time.
type StoreSnapshotInput struct {
	Ref cluster.Ref `json:"ref"`
	// At identifies the snapshot, and orders the snapshots of a cluster.
	At time.Time `json:"at"`
	// Scheduled snapshots are deleted when there are enough newer ones, others with the cluster.
	Scheduled bool `json:"scheduled,omitempty"`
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
	scheduledSnapshot = "etcd/scheduled-"
	askedSnapshot     = "etcd/asked-"
	snapshotTime      = "20060102T150405.000Z"
	leaderless        = cluster.Leaderless
)

// IsScheduled reports whether the snapshot with this key is a scheduled one, which newer ones replace.
func IsScheduled(key string) bool { return strings.Contains(key, "/"+scheduledSnapshot) }

// SecondChoice reports whether the snapshot with this key is a scheduled one of a member without a
// leader: an older one may have newer data.
func SecondChoice(key string) bool {
	return IsScheduled(key) && strings.HasSuffix(key, leaderless)
}

// StoreSnapshot stores an encrypted snapshot of etcd from a control plane whose member has a
// leader or, if there is none, from any that answers. The second kind may have old data, so no
// other snapshot is deleted for it. The cluster is not changed. Safe to repeat: a snapshot that
// is stored already is returned without asking a control plane. Errors: Unavailable when no
// control plane gives one.
func (e *Snapshots) StoreSnapshot(ctx context.Context, in StoreSnapshotInput) (StoreSnapshotResult, error) {
	var out StoreSnapshotResult
	report, stop := progress(ctx, "storing a snapshot of etcd")
	defer stop()
	if in.Scheduled && e.Settings.Interval <= 0 {
		out.Skipped = "scheduled snapshots are disabled by --backup-every"
		return out, nil
	}
	name := askedSnapshot
	if in.Scheduled {
		name = scheduledSnapshot
	}
	name += in.At.UTC().Format(snapshotTime)
	// An earlier attempt may have stored it after the cluster's secrets were deleted.
	if over, err := e.dropIfDeleted(ctx, in.Ref, name); over || err != nil {
		return StoreSnapshotResult{Skipped: clusterEnds}, err
	}
	rec, bundle, err := open(ctx, e.Store, in.Ref)
	if err != nil {
		return out, err
	}
	from := snapshotSources{machines: e.Machines, bundle: bundle, planes: ControlPlanes(rec.ControlPlanes), report: report}
	out.Node, out.Leaderless, err = from.take(ctx, "store a snapshot of etcd", name, func(name string, write func(io.Writer) error) (err error) {
		out.Snapshot, err = e.Store.EnsureStream(ctx, in.Ref, name, write)
		return err
	})
	if err != nil {
		return StoreSnapshotResult{}, err
	}
	if over, err := e.dropIfDeleted(ctx, in.Ref, name); over || err != nil {
		return StoreSnapshotResult{Skipped: clusterEnds}, err
	}
	if in.Scheduled && !out.Leaderless {
		out.Removed, err = e.makeRoom(ctx, in.Ref, name)
	}
	return out, err
}

const clusterEnds = "the cluster is being deleted"

// dropIfDeleted deletes a snapshot, complete or not, if the cluster is being deleted: its stored
// data may have been deleted before the snapshot was complete.
func (e *Snapshots) dropIfDeleted(ctx context.Context, ref cluster.Ref, name string) (bool, error) {
	rec, _, err := e.Store.Record(ctx, ref.Name)
	if err != nil || rec.Ref == ref && rec.Phase != cluster.PhaseDeleting && rec.Phase != cluster.PhaseDeleted {
		return false, err
	}
	err = e.Store.ForgetStream(ctx, ref, name)
	if err == nil {
		err = e.Store.ForgetStream(ctx, ref, name+leaderless)
	}
	return true, err
}

// makeRoom deletes scheduled snapshots that are older than the newest Settings.Keep, and
// returns how many. Snapshots without a leader do not count for that number, and are deleted when
// all that are kept are newer. The choice depends on the names only, so that concurrent or
// delayed calls keep the same ones. A call never deletes its own snapshot, even if a clock is
// wrong.
func (e *Snapshots) makeRoom(ctx context.Context, ref cluster.Ref, own string) (int, error) {
	names, err := e.Store.Streams(ctx, ref, scheduledSnapshot)
	if err != nil {
		return 0, err
	}
	slices.Sort(names) // by time
	led := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasSuffix(name, leaderless) })
	removed, keep := 0, max(1, e.Settings.Keep)
	if len(led) <= keep {
		return 0, nil
	}
	for _, name := range names[:slices.Index(names, led[len(led)-keep])] {
		if name == own {
			continue
		}
		if err := e.Store.ForgetStream(ctx, ref, name); err != nil {
			return removed, fmt.Errorf("remove an old snapshot: %w", err)
		}
		removed++
	}
	return removed, nil
}
