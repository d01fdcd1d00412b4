package activities

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// AttachedPolicies are the policies that Ichor has attached to the roles of machines.
type AttachedPolicies interface {
	// DetachAll detaches those of a cluster, and returns the ones that stay, each with the reason. Safe to repeat.
	DetachAll(ctx context.Context, rec cluster.Record) (kept []string, err error)
	// DetachUnreached does that for the roles which the cluster's control planes do not have.
	DetachUnreached(ctx context.Context, rec cluster.Record) (kept []string, err error)
}

// OwnRoles are the roles that Ichor has created for clusters.
type OwnRoles interface {
	// DeleteRoles deletes those of a cluster and its OIDC issuer, and returns when they are gone. Safe to repeat.
	DeleteRoles(ctx context.Context, rec cluster.Record) error
}

// EndBackups notes when the backups of a cluster expire that is deleted now.
func EndBackups(ctx context.Context, stores BackupExpiry, rec cluster.Record, now time.Time) error {
	if stores == nil {
		return nil // an installation without backups
	}
	return stores.End(ctx, EndedBackups{
		Ref: rec.Ref, Where: rec.Spec.Backup.Store(), Former: rec.Former.Backups, At: now, Until: now.Add(rec.Spec.Backup.Grace()),
	})
}

// EndedBackups are the backups of a deleted cluster.
type EndedBackups struct {
	Ref   cluster.Ref
	Where string
	// Former are other stores that may have some.
	Former []string
	// At is when it was deleted, Until when they expire.
	At, Until time.Time
}

// BackupExpiry notes when the backups of deleted clusters expire.
type BackupExpiry interface {
	// End notes in the worker's store when the backups of a deleted cluster expire. The first time counts.
	End(ctx context.Context, e EndedBackups) error
	// ForgetEnded deletes the note of End.
	ForgetEnded(ctx context.Context, ref cluster.Ref) error
}

// ForgetClusterInput names a cluster whose resources are deleted.
type ForgetClusterInput struct {
	Ref cluster.Ref `json:"ref"`
	// RolledBack says that its creation has failed. The files of a source's spec stay then, for its next attempt.
	RolledBack bool `json:"rolledBack,omitempty"`
}

// ForgetClusterResult says what stays of a cluster.
type ForgetClusterResult struct {
	// Kept are policies that Ichor has attached to roles and could not detach, each with the reason.
	Kept []string `json:"kept,omitempty"`
	// Credentials are those that Ichor has created for the cluster and could not delete, with the reason.
	Credentials []string `json:"credentials,omitempty"`
}

// ForgetCluster detaches the policies that were attached for the addons of a cluster, deletes its roles or cloud credential, PKI bundle, configs and files,
// and sets the record's phase to deleted. Its backups stay for the time that the spec says. Safe to repeat. Errors: Unsafe
// while the cluster is ready.
func (r *Records) ForgetCluster(ctx context.Context, in ForgetClusterInput) (ForgetClusterResult, error) {
	defer attempt.Heartbeat(ctx, "deleting secrets")()
	var out ForgetClusterResult
	rec, _, err := ReadRecord(ctx, r.Store, in.Ref)
	if err != nil {
		return out, err
	}
	if err := NotReady(rec, in.Ref); err != nil {
		return out, err
	}
	if r.Roles != nil {
		if err := r.Roles.DeleteRoles(ctx, rec); err != nil {
			return out, err
		}
	}
	if r.Policies != nil {
		if out.Kept, err = r.Policies.DetachAll(ctx, rec); err != nil {
			return out, err
		}
	}
	if out.Credentials, err = (revocation{store: r.Store, clouds: r.Clouds, rec: rec}).run(ctx); err != nil {
		return out, err
	}
	if err := EndBackups(ctx, r.Backups, rec, r.Now()); err != nil {
		return out, err
	}
	if in.RolledBack && rec.Owner.Source != "" {
		rec = cluster.Record{Ref: rec.Ref}
	}
	if err := r.Store.Forget(ctx, rec); err != nil {
		return out, err
	}
	_, err = r.UpdateRecord(ctx, RecordChange{Ref: in.Ref, Phase: cluster.PhaseDeleted})
	return out, err
}
