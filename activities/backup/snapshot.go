package backup

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// SnapshotInput names a snapshot and the node that gives it.
type SnapshotInput struct {
	activities.NodeWorkInput
	// Name is chosen by the workflow. A snapshot that is stored under it is never replaced.
	Name string `json:"name"`
}

// Snapshots stores snapshots of etcd beside the secrets of a cluster: before an upgrade, and for the schedules of older releases.
type Snapshots struct {
	Store    activities.Store
	Machines activities.Machines
	// Databases are needed for kine only.
	Databases *activities.DatabaseClients
	Settings  SnapshotSettings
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

// StoreSnapshot stores an encrypted snapshot of etcd from a control plane whose member has a
// leader or, if there is none, from any that answers. The second kind may have old data, so no
// other snapshot is deleted for it. The cluster is not changed. Safe to repeat: a snapshot that
// is stored already is returned without asking a control plane. Errors: Unavailable when no
// control plane gives one.
func (s *Snapshots) StoreSnapshot(ctx context.Context, in StoreSnapshotInput) (wire.StoreSnapshotResult, error) {
	var out wire.StoreSnapshotResult
	report, stop := attempt.Progress(ctx, "storing a snapshot of etcd")
	defer stop()
	if in.Scheduled && s.Settings.Interval <= 0 {
		out.Skipped = "scheduled snapshots are disabled by --backup-every"
		return out, nil
	}
	name := wire.AskedSnapshot
	if in.Scheduled {
		name = wire.ScheduledSnapshot
	}
	name += in.At.UTC().Format(wire.SnapshotTime)
	// An earlier attempt may have stored it after the cluster's secrets were deleted.
	if over, err := s.dropIfDeleted(ctx, in.Ref, name); over || err != nil {
		return wire.StoreSnapshotResult{Skipped: clusterEnds}, err
	}
	rec, bundle, err := activities.OpenCluster(ctx, s.Store, in.Ref)
	if err != nil {
		return out, err
	}
	planes := activities.ControlPlanes(rec.ControlPlanes)
	from := snapshotSources{rec: rec, databases: s.Databases, machines: s.Machines, bundle: bundle, planes: planes, report: report}
	out.Node, out.Leaderless, err = from.take(ctx, "store a snapshot of etcd", name, func(name string, write func(io.Writer) error) (err error) {
		out.Snapshot, err = s.Store.EnsureStream(ctx, in.Ref, name, write)
		return err
	})
	if err != nil {
		return wire.StoreSnapshotResult{}, err
	}
	if over, err := s.dropIfDeleted(ctx, in.Ref, name); over || err != nil {
		return wire.StoreSnapshotResult{Skipped: clusterEnds}, err
	}
	if in.Scheduled && !out.Leaderless {
		out.Removed, err = s.makeRoom(ctx, in.Ref, name)
	}
	return out, err
}

const clusterEnds = "the cluster is being deleted"

// dropIfDeleted deletes a snapshot, complete or not, if the cluster is being deleted: its stored
// data may have been deleted before the snapshot was complete.
func (s *Snapshots) dropIfDeleted(ctx context.Context, ref cluster.Ref, name string) (bool, error) {
	rec, _, err := s.Store.Record(ctx, ref.Name)
	if err != nil || rec.Ref == ref && rec.Phase != cluster.PhaseDeleting && rec.Phase != cluster.PhaseDeleted {
		return false, err
	}
	err = s.Store.ForgetStream(ctx, ref, name)
	if err == nil {
		err = s.Store.ForgetStream(ctx, ref, name+wire.Leaderless)
	}
	return true, err
}

// makeRoom deletes scheduled snapshots that are older than the newest Settings.Keep, and
// returns how many. Snapshots without a leader do not count for that number, and are deleted when
// all that are kept are newer. The choice depends on the names only, so that concurrent or
// delayed calls keep the same ones. A call never deletes its own snapshot, even if a clock is
// wrong.
func (s *Snapshots) makeRoom(ctx context.Context, ref cluster.Ref, own string) (int, error) {
	names, err := s.Store.Streams(ctx, ref, wire.ScheduledSnapshot)
	if err != nil {
		return 0, err
	}
	slices.Sort(names) // by time
	led := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasSuffix(name, wire.Leaderless) })
	removed, keep := 0, max(1, s.Settings.Keep)
	if len(led) <= keep {
		return 0, nil
	}
	for _, name := range names[:slices.Index(names, led[len(led)-keep])] {
		if name == own {
			continue
		}
		if err := s.Store.ForgetStream(ctx, ref, name); err != nil {
			return removed, fmt.Errorf("remove an old snapshot: %w", err)
		}
		removed++
	}
	return removed, nil
}

// SnapshotEtcd stores an encrypted snapshot of etcd under a name. If there is one, it returns that.
// The snapshot is streamed, and becomes visible when it is complete.
func (s *Snapshots) SnapshotEtcd(ctx context.Context, in SnapshotInput) (wire.SnapshotResult, error) {
	report, stop := attempt.Progress(ctx, "storing a snapshot of etcd")
	defer stop()
	rec, bundle, err := activities.OpenCluster(ctx, s.Store, in.Ref)
	if err != nil {
		return wire.SnapshotResult{}, err
	}
	return s.Store.EnsureStream(ctx, in.Ref, "etcd/"+in.Name, func(w io.Writer) error {
		if rec.Spec.HasDatabase() {
			_ = s.Databases.AwaitReplica(ctx, rec) // the pre-flight accepts a lag only for a change that may fix it
			return s.Databases.WriteObjects(ctx, rec, &countingWriter{w: w, report: report})
		}
		return s.Machines.Snapshot(ctx, bundle, in.Target.Node.Address, &countingWriter{w: w, report: report})
	})
}
