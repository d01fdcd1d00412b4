package activities

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// keepSecrets prepares a record for base configs that are rendered anew although secrets of the cluster were replaced before. The
// backup may have Secrets that any former encryption key has encrypted, so all are accepted until RotateSecrets has finished.
func keepSecrets(rec *cluster.Record, id string, now time.Time) {
	r := rec.Rotation
	replaces := r != nil && r.Secret == cluster.EncryptionKey
	if len(rec.FormerKeys) == 0 && !replaces {
		return
	}
	keepKeys(rec)
	switch {
	case r == nil:
		rec.Rotation = acceptingKeys(*rec, id, now)
	case replaces && r.ControlPlanes == cluster.RotationDrop:
		rec.Rotation = encryptAgain(*r)
	}
}

// encryptAgain returns a rotation of the encryption key to the phase in which former keys are accepted, so that Secrets of a backup are encrypted
// with the new one before the former are dropped.
func encryptAgain(r cluster.Rotation) *cluster.Rotation {
	r.ControlPlanes = cluster.RotationUse
	return &r
}

// acceptingKeys is the phase of a rotation in which former encryption keys are accepted.
func acceptingKeys(rec cluster.Record, id string, now time.Time) *cluster.Rotation {
	return &cluster.Rotation{
		ID: id, Secret: cluster.EncryptionKey, Old: rec.Pinned.Bundle, New: rec.Pinned.Bundle, ControlPlanes: cluster.RotationUse, Since: now.UTC(),
	}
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
		if phase := plan.PhaseOf(*rec.Rotation, role); phase != "" {
			v, err := readVersions(ctx, r.Store, rec.Ref, *rec.Rotation)
			if err != nil {
				return base, err
			}
			if base, err = r.Secrets.Config(base, rec.Rotation.Secret, v, plan.SecretsOf(phase)); err != nil {
				return base, err
			}
		}
	}
	if role != cluster.RoleControlPlane {
		return base, nil
	}
	// Data names its key. The config that was used last comes first, since it has the right name of the key in use.
	for _, f := range slices.Backward(rec.FormerKeys) {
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
