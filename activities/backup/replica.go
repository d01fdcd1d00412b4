package backup

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// FoundReplica is the generation with the last writes of a cluster.
type FoundReplica struct {
	cluster.ReplicaState
	// Holds says that its objects can be read, and Behind is its IsBehind.
	Holds  bool `json:"holds,omitempty"`
	Behind bool `json:"behind,omitempty"`
}

// FindReplica is FindObjects for a datastore with a replica, and reads all of that. Errors: those of findReplica; Unsafe after the record was replaced.
func (rs *Restores) FindReplica(ctx context.Context, in ObjectsInput) (FoundReplica, error) {
	defer attempt.Heartbeat(ctx, "reading the replica")()
	rec, err := rs.currentRecord(ctx, in.Ref)
	if err != nil {
		return FoundReplica{}, err
	}
	return findReplica(ctx, rs.Databases, rec, nil, in)
}

// findReplica is wantedDatabase for a replica. Errors: Invalid for a damaged one without a snapshot, and for a copy that lacks writes; those of Replica.
func findReplica(
	ctx context.Context, d *activities.DatabaseClients, rec cluster.Record, recorded *activities.KineSettings, in ObjectsInput,
) (out FoundReplica, err error) {
	r, err := d.WantedReplica(ctx, rec)
	if err != nil {
		return out, err
	}
	var former cluster.ReplicaState // before the other, which may be the same with a new key
	if recorded == nil && len(rec.Pinned.BaseConfig) > 0 {
		k, err := d.Recorded(ctx, rec)
		if err != nil {
			return out, err
		}
		recorded = &k
	}
	if recorded != nil && !recorded.Database.Equal(r.Database) {
		if was, err := d.ReplicaOf(*recorded, nil); err == nil {
			former, _ = was.State(ctx) // it may be lost
		}
	}
	if out.ReplicaState, err = r.Newest(ctx); err != nil {
		return out, err
	}
	if err := plan.RefuseFormer(out.ReplicaState, former); err != nil {
		return out, refuseURL("%v", err)
	}
	out.Behind = out.IsBehind(time.Now())
	err = r.Verify(ctx, out.Generation)
	if out.Holds = err == nil; in.Key != "" && fault.ReasonOf(err) == fault.DamagedReplica {
		return out, nil
	}
	return out, in.adviseBackup(err)
}

// adviseBackup adds the way out to the error of a damaged replica.
func (in ObjectsInput) adviseBackup(err error) error {
	if fault.ReasonOf(err) != fault.DamagedReplica {
		return err
	}
	return refuseURL("%v. Name the bucket and prefix that have the replica of cluster %q. If it is lost, load the newest backup, or another one by its key: %s",
		err, in.Ref.Name, in.loadLatest())
}

// GenerationInput names the generation that an operation ends.
type GenerationInput struct {
	Ref  cluster.Ref `json:"ref"`
	From int         `json:"from"`
	// By is the same for all runs of the operation: see cluster.Replica.
	By string `json:"by"`
	// Restoring is for the record; zero unless the operation is a restore.
	Restoring cluster.Restoring `json:"restoring,omitzero"`
	// Snapshot has the objects for the next generation; zero for those of this one.
	Snapshot wire.SnapshotResult `json:"snapshot,omitzero"`
}

// CloseReplica records the bucket that the references name now, and tells the control plane of a generation to stop serving for good. It returns
// when that has uploaded its last write, or is not going to. Safe to repeat. Errors: Unsafe when the record has a later generation; those of Replica.
func (rs *Restores) CloseReplica(ctx context.Context, in GenerationInput) (has cluster.ReplicaState, err error) {
	defer attempt.Heartbeat(ctx, "closing the replica")()
	rec, bundle, err := activities.OpenCluster(ctx, rs.Store, in.Ref)
	if err != nil {
		return has, err
	}
	r, err := rs.beginClosing(ctx, rec, in)
	if err == nil {
		err = r.Close(ctx, in.From)
	}
	if err != nil {
		return has, err
	}
	_, unanswered := etcdact.AskEtcd(ctx, rs.Machines, bundle, activities.ControlPlanes(rec.ControlPlanes))
	for moved := time.Now(); ; time.Sleep(time.Second) {
		before := has.Position
		if has, err = r.Inspect(ctx, in.From); has.Position != before {
			moved = time.Now()
		}
		if err != nil || !plan.AwaitsFinal(has, slices.Contains(unanswered, nil) || rec.BootstrapsSuccessor(), moved, time.Now()) {
			return has, err
		}
	}
}

// beginClosing returns the replica to close. For a deletion that is the one of the control plane, whatever has become of the references.
func (rs *Restores) beginClosing(ctx context.Context, rec cluster.Record, in GenerationInput) (activities.OpenedReplica, error) {
	if rec.Phase == cluster.PhaseDeleting && len(rec.Pinned.BaseConfig) > 0 {
		return rs.Databases.ReplicaOf(rs.Databases.Recorded(ctx, rec))
	}
	r, err := rs.Databases.WantedReplica(ctx, rec)
	if err != nil || rec.Phase == cluster.PhaseDeleting {
		return r, err
	}
	if _, err = activities.SwapRecord(ctx, rs.Store, rs.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		err := activities.RefuseOvertaken(*rec, in.From)
		rec.Replica.Generation, rec.Restoring = in.From, in.Restoring
		return true, err
	}); err == nil {
		_, err = rs.Databases.Record(ctx, rs.Now, in.Ref, r.KineSettings)
	}
	return r, err
}

// FillReplica makes the generation after a closed one, and records it for new control planes. It does so once for an operation, so that a
// repetition loses no later write. Errors: those of NewGeneration, of Replica and of the snapshot.
func (rs *Restores) FillReplica(ctx context.Context, in GenerationInput) (cluster.Record, error) {
	report, stop := attempt.Progress(ctx, "filling a new generation of the replica")
	defer stop()
	rec, _, err := activities.ReadRecord(ctx, rs.Store, in.Ref)
	if err != nil {
		return rec, err
	}
	r, err := rs.Databases.WantedReplica(ctx, rec)
	if err != nil {
		return rec, err
	}
	r.Generation = in.From
	if _, err = rs.Databases.NewGeneration(ctx, in.Ref, r, in.By, func(n int) (none cluster.ReplicaState, _ error) {
		if in.Snapshot.Key == "" {
			read, err := r.Copy(ctx, in.From, n)
			if rec.Replica.PendingLoss {
				read = cluster.ReplicaState{Written: rec.Replica.LastWrite}
			}
			return read, err
		}
		return none, r.Load(ctx, n, func(w io.Writer) error {
			return rs.readSnapshot(ctx, in.Ref, in.Snapshot, &countingWriter{w: w, report: report})
		})
	}); err != nil {
		return rec, ObjectsInput{Ref: in.Ref, Recovers: rec.Recovers()}.adviseBackup(err)
	}
	return rs.Databases.Record(ctx, rs.Now, in.Ref, r.KineSettings)
}
