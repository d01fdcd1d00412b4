package activities

import (
	"context"
	"errors"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Records reads and writes the records and secrets of clusters.
type Records struct {
	Store   Store
	Checker Checker
	Configs MachineConfigs
	// Secrets changes the configs of recovered clusters whose secrets were replaced.
	Secrets SecretConfigs
	// Databases may be nil without kine.
	Databases *DatabaseClients
	// Backups may be nil where there are none.
	Backups BackupExpiry
	// Policies and Roles may be nil in tests of other activities.
	Policies AttachedPolicies
	Roles    OwnRoles
	// Claims and Clouds may be nil in tests of other activities.
	Claims MachineClaims
	Clouds Clouds
	// References may be nil in tests with one cluster.
	References secrets.Resolver
	// Namespace returns the id of the activity's Temporal namespace. It may be nil in tests of other activities.
	Namespace func(context.Context) (string, error)
	// Now returns the time for records.
	Now func() time.Time
}

// SwapRecord reads a record, calls change, and writes the record if change returns true. When the record was
// written in between, it starts again.
func SwapRecord(ctx context.Context, s Store, now func() time.Time, ref cluster.Ref, change func(*cluster.Record) (bool, error)) (cluster.Record, error) {
	for attempt := 0; ; attempt++ {
		rec, rev, err := ReadRecord(ctx, s, ref)
		if err != nil {
			return rec, err
		}
		bundle, rotates := rec.Pinned.Bundle, rec.Rotation != nil
		if changed, err := change(&rec); err != nil || !changed {
			return rec, err
		}
		if bundle != "" && bundle != rec.Pinned.Bundle || rotates != (rec.Rotation != nil) {
			rec.Epoch++
		}
		if at := now().UTC(); at.Before(rec.UpdatedAt) { // another worker's clock is ahead, and the time orders a record and its copies
			rec.UpdatedAt = rec.UpdatedAt.Add(time.Nanosecond)
		} else {
			rec.UpdatedAt = at
		}
		_, err = s.PutRecord(ctx, rec, rev)
		if fault.Is(err, fault.Conflict) && attempt < 8 {
			continue
		}
		return rec, err
	}
}

// GetRecordInput names a cluster.
type GetRecordInput struct {
	Name string `json:"name"`
}

// GetRecord reads a record. Errors: NotFound when the name was never used.
func (r *Records) GetRecord(ctx context.Context, in GetRecordInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "reading the record")()
	rec, _, err := r.Store.Record(ctx, in.Name)
	return rec, err
}

// ReadRecord returns the record of a cluster and its revision. Errors: NotFound; Conflict when the name belongs to another uid.
func ReadRecord(ctx context.Context, s Store, ref cluster.Ref) (cluster.Record, int64, error) {
	rec, rev, err := s.Record(ctx, ref.Name)
	if err != nil {
		return rec, rev, err
	}
	if rec.Ref.UID != ref.UID {
		other := fault.New(fault.Conflict, "read cluster record",
			"the name %q belongs to the cluster with uid %s now, not to %s", ref.Name, rec.Ref.UID, ref.UID)
		other.Reason = fault.OtherCluster
		return rec, rev, other
	}
	return rec, rev, nil
}

// OpenCluster reads a cluster's record and PKI bundle.
func OpenCluster(ctx context.Context, s Store, ref cluster.Ref) (cluster.Record, secrets.Value, error) {
	rec, _, err := ReadRecord(ctx, s, ref)
	if err != nil {
		return rec, secrets.Value{}, err
	}
	if rec.Pinned.Bundle == "" {
		return rec, secrets.Value{}, fault.Wrap(fault.Internal, "read cluster record", errors.New("the record has no PKI bundle yet"))
	}
	bundle, err := s.Object(ctx, rec.Ref, rec.Pinned.Bundle)
	return rec, bundle, err
}
