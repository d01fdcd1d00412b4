// Package sqlite is the worker's side of the datastore sqlite: it checks the bucket, and reads and fills the generations of a replica. Errors are
// those of internal/clients/replica.
package sqlite

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/replica"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// kept is the marker of a cluster that has been ready, beside its generations.
const kept = "kept"

// Replica is that of one cluster.
type Replica struct {
	bucket     replica.Folder
	clusterUID string
	scratch    func() (string, error)
}

// Open sends no request. scratch creates a folder for a copy of the database.
func Open(db secrets.Database, clusterUID string, scratch func() (string, error)) (Replica, error) {
	bucket, err := replica.Open(db.URL.RevealString(), db.CA)
	return Replica{bucket: bucket, clusterUID: clusterUID, scratch: scratch}, err
}

func (r Replica) generation(number int) replica.Generation {
	return r.bucket.Generation(r.clusterUID, number)
}

// Probe fails unless the key may list, delete, write and read in the prefix. In this order, a missing permission leaves no object behind.
func (r Replica) Probe(ctx context.Context) error {
	name := "probe-" + rand.Text()
	if _, _, err := r.bucket.List(ctx, name); err != nil {
		return err
	}
	if err := r.bucket.Delete(ctx, name); err != nil {
		return err
	}
	if err := r.bucket.Mark(ctx, name, 0); err != nil {
		return err
	}
	_, err := r.bucket.Head(ctx, name, 1)
	return cmp.Or(err, r.bucket.Delete(ctx, name))
}

// Risks returns those of the bucket for a generation, or for a cluster that has none yet with 0. It leaves nothing behind.
func (r Replica) Risks(ctx context.Context, number int) (out []live.DatabaseRisk, err error) {
	err = r.bucket.Delete(ctx, "probe") // always the same: with versioning, each deletion leaves a marker, and only the last of a name stays
	refuses := fault.Is(err, fault.Invalid)
	if err != nil && !refuses {
		return nil, err
	}
	expires, pileUp, err := r.generation(number).Retention(ctx)
	if err == nil && number == 0 && !refuses {
		name := "probe-" + rand.Text()
		if err = r.bucket.Mark(ctx, name, 0); err == nil {
			expires, err = r.bucket.Expires(ctx, name)
			err = cmp.Or(err, r.bucket.Delete(ctx, name))
		}
	}
	if err == nil && !expires {
		expires, err = r.bucket.Sub(r.clusterUID).HasExpiryRule(ctx)
	}
	if expires {
		out = append(out, live.RiskExpiry)
	}
	if refuses || pileUp {
		out = append(out, live.RiskNoDeletions)
	}
	return out, err
}

// Generations returns the numbers of those that the bucket has, in ascending order.
func (r Replica) Generations(ctx context.Context) (out []int, err error) {
	_, folders, err := r.bucket.Sub(r.clusterUID).List(ctx, "")
	for _, name := range folders {
		if n, err := strconv.Atoi(name); err == nil && n > 0 {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out, err
}

// Inspect reads the state of a generation, and not its files.
func (r Replica) Inspect(ctx context.Context, number int) (cluster.ReplicaState, error) {
	has, err := r.generation(number).State(ctx)
	return r.describe(number, has), err
}

func (r Replica) describe(number int, has replica.State) cluster.ReplicaState {
	return cluster.ReplicaState{
		Address: r.generation(number).String(), Generation: number, Position: uint64(has.Position), Written: has.Written,
		Closed: has.Has(replica.Closed), Final: has.Has(replica.Final), Restored: has.Markers[replica.Restored],
	}
}

// Close tells the control plane of a generation to stop serving for good.
func (r Replica) Close(ctx context.Context, number int) error {
	return r.generation(number).Mark(ctx, replica.Closed, 0)
}

// Keep marks the replica of a cluster that has become ready, so that Drop leaves it.
func (r Replica) Keep(ctx context.Context) error {
	return r.bucket.Sub(r.clusterUID).Mark(ctx, kept, 0)
}

// Drop deletes the replica of a cluster that has never been ready. It leaves any other alone, which is success.
func (r Replica) Drop(ctx context.Context) error {
	all := r.bucket.Sub(r.clusterUID)
	if has, err := all.Markers(ctx); err != nil || has.Has(kept) {
		return err
	}
	return all.DeleteAll(ctx)
}
