package activities

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Replicas opens the replicas of SQLite databases, without a request.
type Replicas interface {
	Open(bucket secrets.Database, clusterUID string) (Replica, error)
}

// Replica is that of one cluster. Errors: Invalid for what a bucket refuses for good; Invalid with the reason DamagedReplica; Unavailable.
type Replica interface {
	// Probe fails unless the key may list, read, write and delete. It leaves nothing behind.
	Probe(ctx context.Context) error
	// Risks returns those of the bucket for a generation, or with 0 for a cluster that has none there. It leaves nothing behind.
	Risks(ctx context.Context, generation int) ([]live.DatabaseRisk, error)
	// Generations returns the numbers of those that the bucket has, in ascending order.
	Generations(ctx context.Context) ([]int, error)
	// Inspect reads the state of a generation. That has the address even after an error.
	Inspect(ctx context.Context, generation int) (cluster.ReplicaState, error)
	// Verify reads a whole generation, and fails unless it has the cluster's objects.
	Verify(ctx context.Context, generation int) error
	// Snapshot is Verify, and writes the objects as a snapshot of etcd.
	Snapshot(ctx context.Context, generation int, to io.Writer) error
	// Close tells the control plane of a generation to stop serving for good.
	Close(ctx context.Context, generation int) error
	// Copy fills an unused generation from another, whole or not at all, with a raised revision. It returns the state that it has read.
	Copy(ctx context.Context, from, to int) (cluster.ReplicaState, error)
	// Load is Copy from the snapshot that write writes, or without objects for nil.
	Load(ctx context.Context, generation int, write func(io.Writer) error) error
	// Keep marks the replica of a cluster that has become ready, and Drop deletes one without that mark.
	Keep(ctx context.Context) error
	Drop(ctx context.Context) error
}

// OpenedReplica is a replica with the settings by which a control plane finds one of its generations.
type OpenedReplica struct {
	Replica
	KineSettings
}

// ReplicaOf opens the replica of some settings, unless there is an error in their place.
func (d *DatabaseClients) ReplicaOf(k KineSettings, err error) (OpenedReplica, error) {
	out := OpenedReplica{KineSettings: k}
	if err == nil {
		out.Replica, err = d.Replicas.Open(k.Database, k.ClusterUID)
	}
	return out, err
}

// State is Inspect for the generation of the settings, and does not wait long.
func (r OpenedReplica) State(ctx context.Context) (cluster.ReplicaState, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return r.Inspect(ctx, r.Generation)
}

// Newest returns the generation with the last writes. That is a later one than the settings name if their record is an older copy. One that no
// control plane has used is left of an unfinished attempt.
func (r OpenedReplica) Newest(ctx context.Context) (cluster.ReplicaState, error) {
	all, err := r.Generations(ctx)
	if err != nil {
		return cluster.ReplicaState{}, err
	}
	for _, n := range slices.Backward(all) {
		if n <= r.Generation {
			break
		}
		if has, err := r.Inspect(ctx, n); err != nil || has.Position > 1 || has.Closed {
			return has, err
		}
	}
	return r.Inspect(ctx, r.Generation)
}

// WantedReplica opens the replica that the references of a record's spec name now, and fails unless a control plane can and may use its bucket.
func (d *DatabaseClients) WantedReplica(ctx context.Context, rec cluster.Record) (OpenedReplica, error) {
	r, err := d.ReplicaOf(d.Wanted(ctx, rec))
	if err != nil {
		return r, err
	}
	if r.Database.SharesBucket(d.StoreURL) {
		return r, fault.New(fault.Invalid, "", "%s is in the bucket of Ichor's store, so the control plane might get a key to the records and backups "+
			"of all clusters; create a bucket with another name, and a key that opens only that", r.Database.Address())
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return r, r.Probe(ctx)
}

// CheckReplica is WantedReplica, and also fails unless the cluster of a record can go on with what the bucket has. The state is that of a ready cluster.
func (d *DatabaseClients) CheckReplica(ctx context.Context, rec cluster.Record) (has cluster.ReplicaState, err error) {
	r, err := d.WantedReplica(ctx, rec)
	switch {
	case err != nil, rec.Ref.UID == "", rec.Recovery != nil:
		return has, err
	case r.Generation == 0: // a run that is reset after the deletion of its cluster has the same uid
		if former, err := r.Newest(ctx); err != nil || former.Generation == 0 {
			return has, err
		}
		return has, fault.New(fault.Invalid, "", "%s has the replica of the deleted cluster %q; name another prefix", r.Database.Address(), rec.Ref.Name)
	}
	if has, err = r.State(ctx); err != nil {
		return has, err
	}
	return has, plan.RefuseReplica(has, rec)
}

// ReplicaLag fails unless the recorded replica of a cluster is known to have all but its last writes. readable says that it has some.
func (d *DatabaseClients) ReplicaLag(ctx context.Context, rec cluster.Record) (readable bool, err error) {
	r, err := d.ReplicaOf(d.Recorded(ctx, rec))
	if err != nil {
		return false, err
	}
	has, err := r.State(ctx)
	if err != nil {
		return false, err
	}
	return has.Position > 0, plan.RefuseLag(has, rec, time.Now())
}

// AwaitReplica returns when the recorded replica of a cluster, if it has one, has all writes that were confirmed before the call, or gets no more.
// Errors: those of ReplicaLag.
func (d *DatabaseClients) AwaitReplica(ctx context.Context, rec cluster.Record) error {
	if !rec.Spec.HasReplica() {
		return nil
	}
	r, err := d.ReplicaOf(d.Recorded(ctx, rec))
	for began := time.Now(); err == nil; {
		var has cluster.ReplicaState
		if has, err = r.State(ctx); err != nil || has.Final || !has.Written.Before(began) {
			break
		}
		if err = plan.RefuseLag(has, rec, time.Now()); err == nil {
			time.Sleep(time.Second / 2)
		}
	}
	return err
}

// NewGeneration makes the generation after that of r the current one, unless the operation by has made one. Each attempt first reserves a number in
// the record, so that no folder is filled twice, and only the last reservation can become current. fill returns the state of what it has copied.
// Errors: Unsafe when another operation has made one; NotYet when another attempt is at work.
func (d *DatabaseClients) NewGeneration(
	ctx context.Context, ref cluster.Ref, r OpenedReplica, by string, fill func(generation int) (cluster.ReplicaState, error),
) (cluster.Record, error) {
	used, err := r.Generations(ctx)
	if err != nil {
		return cluster.Record{}, err
	}
	rec, err := SwapRecord(ctx, d.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		if rec.Replica.FilledBy == by {
			return false, nil
		}
		rec.Replica.Reserved = 1 + slices.Max(append(used, rec.Replica.Reserved, r.Generation))
		return true, RefuseOvertaken(*rec, r.Generation)
	})
	if err != nil || rec.Replica.FilledBy == by {
		return rec, err
	}
	n := rec.Replica.Reserved
	from, err := fill(n)
	if err != nil {
		return rec, err
	}
	return SwapRecord(ctx, d.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		if rec.Replica.Reserved != n {
			return false, fault.New(fault.NotYet, "fill the replica", "another attempt has reserved a later generation")
		}
		rec.Replica = cluster.Replica{Generation: n, Reserved: n, FilledBy: by, LastWrite: from.Written, Complete: from.Final}
		rec.Replica.PendingLoss = r.Generation > 0 && !from.Final
		rec.Epoch++
		return true, nil
	})
}

// RefuseOvertaken fails if a record has gone on beyond the generation that an operation was to replace.
func RefuseOvertaken(rec cluster.Record, generation int) error {
	if rec.Replica.Generation <= generation {
		return nil
	}
	return fault.New(fault.Unsafe, "replace the replica", "another operation has taken the place of this one; see: %s", remedy.Status(rec.Ref.Name))
}
