package activities

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ReopenRecordInput names a cluster that is created again from a backup.
type ReopenRecordInput struct {
	Ref      cluster.Ref      `json:"ref"`
	Recovery cluster.Recovery `json:"recovery"`
	// TakenBy is the latest time of the data in the backup.
	TakenBy time.Time `json:"takenBy,omitzero"`
	// Survivors count only for the first attempt with a backup: later ones also see the machines that it has created.
	Survivors cluster.Survivors `json:"survivors,omitzero"`
}

// plainBundle is the key of a bundle for machine configs. That of the record may be one for clients while a secret is replaced.
func plainBundle(rec cluster.Record) string {
	if rec.Rotation != nil {
		return rec.Rotation.Old
	}
	return rec.Pinned.Bundle
}

// withFormer gives a base config that was rendered anew what the lost machines had: the phase of a rotation, and former encryption
// keys.
func (r *Records) withFormer(ctx context.Context, rec cluster.Record, role cluster.Role, base secrets.Value) (secrets.Value, error) {
	if rec.Rotation != nil {
		if phase := rotationplan.PhaseOf(*rec.Rotation, role); phase != "" {
			v, err := ReadVersions(ctx, r.Store, rec.Ref, *rec.Rotation)
			if err != nil {
				return base, err
			}
			if base, err = r.Secrets.Config(base, rec.Rotation.Secret, v, rotationplan.SecretsOf(phase)); err != nil {
				return base, err
			}
		}
	}
	if role != cluster.RoleControlPlane {
		return base, nil
	}
	// Data names its key. The config that was used last comes first, since it has the right name of the key in use.
	for _, f := range slices.Backward(rec.Former.Keys) {
		former, err := r.Store.Object(ctx, rec.Ref, f.Ref)
		if err != nil {
			return base, err
		}
		if base, err = r.Secrets.AcceptKeys(base, former); err != nil {
			return base, err
		}
	}
	return base, nil
}

// ReopenRecord prepares a record for new machines: it forgets the addresses and the bootstrap of the lost ones, and the
// configs that name the old endpoint. Keys, also former ones, the spec and versions stay, except those that are ahead of the backup.
// From then on the backups of a deleted cluster stay, and workers of other Temporal namespaces leave the cluster alone.
// Safe to repeat; another backup may take the place of the first one until etcd is restored.
func (r *Records) ReopenRecord(ctx context.Context, in ReopenRecordInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "preparing the record")()
	var namespace string
	if r.Namespace != nil {
		var err error
		if namespace, err = r.Namespace(ctx); err != nil {
			return cluster.Record{}, err
		}
	}
	rec, err := SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		moved := namespace != "" && rec.MoveTo(namespace, r.Now())
		switch {
		case rec.Phase == cluster.PhaseDeleting:
			return false, fault.New(fault.Conflict, "recover the cluster", "it is partially deleted; run: %s", remedy.FinishDeletion(in.Ref.Name))
		case rec.Recovers():
			changed := moved || rec.Phase != cluster.PhaseCreating
			rec.Phase = cluster.PhaseCreating
			return changeBackup(rec, in) || changed, nil
		}
		dropAhead(rec, in.TakenBy)
		if in.Recovery.Key != "" || !rec.Spec.HasDatabaseServer() {
			rec.Survivors = in.Survivors
		}
		rotationplan.KeepSecrets(rec, in.Recovery.ID, r.Now())
		rec.Phase, rec.Recovery, rec.Failure = cluster.PhaseCreating, &in.Recovery, ""
		rec.Endpoint, rec.BootstrapMachine, rec.ControlPlanes, rec.Pinned.BaseConfig = "", "", nil, nil
		return true, nil
	})
	if err != nil || r.Backups == nil {
		return rec, err
	}
	return rec, r.Backups.ForgetEnded(ctx, in.Ref)
}

// changeBackup gives a recovery that has begun the backup of the input, unless etcd has another one, and reports whether it has.
func changeBackup(rec *cluster.Record, in ReopenRecordInput) bool {
	had := *rec.Recovery
	next := cluster.Recovery{ID: had.ID, Key: cmp.Or(in.Recovery.Key, had.Key), Where: cmp.Or(in.Recovery.Where, had.Where)}
	if next == had || rec.BootstrapMachine != "" && !rec.Spec.HasDatabase() {
		return false
	}
	if had.Key == "" && next.Key != "" { // the database was lost meanwhile
		rec.Survivors = in.Survivors
	}
	rec.Recovery = &next
	return true
}

// SecretVersions are PKI bundles with the old and the new version of one secret.
type SecretVersions struct{ Old, New secrets.Value }

// SecretConfigs puts versions of secrets into base configs.
type SecretConfigs interface {
	// Config returns a base config that uses the first of the versions and accepts the others. Safe to repeat.
	Config(base secrets.Value, name cluster.SecretName, v SecretVersions, order []rotationplan.SecretVersion) (secrets.Value, error)
	// AcceptKeys returns the base config of a control plane that can also read what the keys of a former one have encrypted.
	AcceptKeys(base, former secrets.Value) (secrets.Value, error)
}

// ReadVersions reads the bundles of a rotation.
func ReadVersions(ctx context.Context, s Store, ref cluster.Ref, r cluster.Rotation) (v SecretVersions, err error) {
	if v.Old, err = s.Object(ctx, ref, r.Old); err == nil {
		v.New, err = s.Object(ctx, ref, r.New)
	}
	return v, err
}
