package rotationplan

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// KeepSecrets prepares a record for base configs that are rendered anew although secrets of the cluster were replaced before. The
// backup may have Secrets that any former encryption key has encrypted, so all are accepted until RotateSecrets has finished.
func KeepSecrets(rec *cluster.Record, id string, now time.Time) {
	r := rec.Rotation
	replaces := r != nil && r.Secret == cluster.EncryptionKey
	if len(rec.Former.Keys) == 0 && !replaces {
		return
	}
	KeepKeys(rec)
	switch {
	case r == nil:
		rec.Rotation = AcceptingKeys(*rec, id, now)
	case replaces && r.ControlPlanes == cluster.RotationDrop:
		rec.Rotation = EncryptAgain(*r)
	}
}

// EncryptAgain returns a rotation of the encryption key to the phase in which former keys are accepted, so that Secrets of a backup are encrypted
// with the new one before the former are dropped.
func EncryptAgain(r cluster.Rotation) *cluster.Rotation {
	r.ControlPlanes = cluster.RotationUse
	return &r
}

// AcceptingKeys is the phase of a rotation in which former encryption keys are accepted.
func AcceptingKeys(rec cluster.Record, id string, now time.Time) *cluster.Rotation {
	return &cluster.Rotation{
		ID: id, Secret: cluster.EncryptionKey, Old: rec.Pinned.Bundle, New: rec.Pinned.Bundle, ControlPlanes: cluster.RotationUse, Since: now.UTC(),
	}
}

// KeepKeys notes the base config of the control planes, whose encryption keys stored snapshots need.
func KeepKeys(rec *cluster.Record) {
	for _, b := range rec.Pinned.BaseConfig {
		if b.Role == cluster.RoleControlPlane && !slices.Contains(rec.Former.Keys, b) {
			rec.Former.Keys = append(slices.Clone(rec.Former.Keys), b)
		}
	}
}
