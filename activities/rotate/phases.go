package rotate

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// BeginRotationInput names a secret to replace.
type BeginRotationInput struct {
	RotationInput
	Secret cluster.SecretName `json:"secret"`
	// From is the bundle of the record for which this was decided, so that a delayed attempt does not begin again.
	From string `json:"from"`
}

// BeginRotation stores a new version of a secret, and records that it will replace the old one. No machine config changes. If a rotation of
// this secret is not finished, that one is returned. Safe to repeat. Errors: Conflict when another secret is being replaced, or when the
// record has another bundle.
func (a *Rotations) BeginRotation(ctx context.Context, in BeginRotationInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "storing a new secret")()
	return a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		op := "replace " + string(in.Secret)
		switch r := rec.Rotation; {
		case r != nil && r.Secret == in.Secret:
			return false, nil
		case r != nil && !rotationplan.ChangedNothing(*r):
			return false, fault.New(fault.Conflict, op, "the replacement of %s is not finished", r.Secret)
		}
		if err := activities.Upgradeable(*rec); err != nil {
			return false, err
		}
		if rec.Pinned.Bundle != in.From {
			return false, fault.New(fault.Conflict, op, "another secret has been replaced since this step was planned")
		}
		old, err := a.Store.Object(ctx, rec.Ref, rec.Pinned.Bundle)
		if err != nil {
			return false, err
		}
		renewed, err := a.Secrets.Renew(old, rec.Pinned.Contract, in.Secret)
		if err != nil {
			return false, err
		}
		// Of several attempts, the first to store one counts for all.
		key, _, err := a.Store.EnsureObject(ctx, rec.Ref, "rotation-"+in.ID+"-new", renewed)
		if err != nil {
			return false, err
		}
		rec.Rotation = &cluster.Rotation{ID: in.ID, Secret: in.Secret, Old: rec.Pinned.Bundle, New: key, Since: a.Now().UTC()}
		return true, nil
	})
}

func (a *Rotations) swap(ctx context.Context, ref cluster.Ref, change func(*cluster.Record) (bool, error)) (cluster.Record, error) {
	return activities.SwapRecord(ctx, a.Store, a.Now, ref, change)
}

// AdvanceRotationInput names the next step of a rotation.
type AdvanceRotationInput struct {
	RotationInput
	Step rotationplan.RotationStep `json:"step"`
}

// AdvanceRotation records a step, with the base config and the bundle that fit it: from then on new machines get that config, and Ichor's own
// credentials are those that all nodes accept. Safe to repeat; a recorded step changes nothing. Errors: Conflict when the rotation is not the
// current one; Internal when a step would be skipped.
func (a *Rotations) AdvanceRotation(ctx context.Context, in AdvanceRotationInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "recording the next phase")()
	return a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		const op = "record the next phase of a rotation"
		if rec.Rotation == nil || rec.Rotation.ID != in.ID {
			return false, fault.New(fault.Conflict, op, "the record has another rotation, or none")
		}
		next, ok := rotationplan.RecordStep(*rec.Rotation, in.Step)
		switch {
		case !ok:
			return false, fault.New(fault.Internal, op, "the step %s of %s would skip another", in.Step.Phase, in.Step.Role)
		case next == *rec.Rotation:
			return false, nil
		}
		v, err := activities.ReadVersions(ctx, a.Store, rec.Ref, next)
		if err == nil {
			err = a.publish(ctx, *rec, next) // before the first token is signed with it
		}
		if err != nil {
			return false, err
		}
		if next.Secret == cluster.EncryptionKey && in.Step.Phase == cluster.RotationDrop {
			rotationplan.KeepKeys(rec)
		}
		if rec.Pinned.BaseConfig, err = a.phaseConfig(ctx, *rec, next, v, in.Step); err != nil {
			return false, err
		}
		if rec.Pinned.Bundle, err = a.clientBundle(ctx, rec.Ref, next, v); err != nil {
			return false, err
		}
		next.Since, next.Settled = a.Now().UTC(), time.Time{}
		rec.Rotation = &next
		return true, nil
	})
}

// phaseConfig stores the base config of a role in a phase, and returns those of all roles.
func (a *Rotations) phaseConfig(
	ctx context.Context, rec cluster.Record, r cluster.Rotation, v activities.SecretVersions, step rotationplan.RotationStep,
) ([]cluster.BaseConfig,
	error,
) {
	out := slices.Clone(rec.Pinned.BaseConfig)
	for i, b := range out {
		if b.Role != step.Role {
			continue
		}
		base, err := a.Store.Object(ctx, rec.Ref, b.Ref)
		if err != nil {
			return nil, err
		}
		body, err := a.Secrets.Config(base, r.Secret, v, rotationplan.SecretsOf(step.Phase))
		if err != nil {
			return nil, err
		}
		if out[i], err = a.storeBase(ctx, rec.Ref, b, r.ID+"\n"+string(step.Phase), body); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// storeBase stores a base config that was made of another, unless it is the same. The name follows from both, so that a repeated call finds the
// same object.
func (a *Rotations) storeBase(ctx context.Context, ref cluster.Ref, from cluster.BaseConfig, what string, body secrets.Value) (cluster.BaseConfig, error) {
	if cluster.Digest(body.Reveal()) == from.SHA256 {
		return from, nil
	}
	key, sum, err := a.Store.EnsureObject(ctx, ref, "base-"+string(from.Role)+"-"+cluster.Digest([]byte(from.SHA256 + "\n" + what))[:12], body)
	return cluster.BaseConfig{Role: from.Role, Ref: key, SHA256: sum}, err
}

// clientBundle returns the key of the bundle for Ichor's own clients.
func (a *Rotations) clientBundle(ctx context.Context, ref cluster.Ref, r cluster.Rotation, v activities.SecretVersions) (string, error) {
	phase := rotationplan.ClientPhase(r)
	versions := rotationplan.SecretsOf(phase)
	isAuthority := r.Secret == cluster.TalosCA || r.Secret == cluster.KubernetesCA
	switch {
	case isAuthority && len(versions) > 1:
		bundle, err := a.Secrets.Client(v, r.Secret, versions[0], versions)
		if err != nil {
			return "", err
		}
		key, _, err := a.Store.EnsureObject(ctx, ref, "rotation-"+r.ID+"-"+string(phase), bundle)
		return key, err
	case versions[0] == rotationplan.NewSecret:
		return r.New, nil
	}
	return r.Old, nil
}

// FinishRotation removes a finished rotation from the record, notes what it has revoked, and withdraws a former service account
// key from its verifiers. Safe to repeat. Errors: Internal while steps are left.
func (a *Rotations) FinishRotation(ctx context.Context, in RotationInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		r := rec.Rotation
		if r == nil || r.ID != in.ID {
			return false, nil
		}
		steps := rotationplan.RotationSteps(r.Secret)
		if last := steps[len(steps)-1]; !rotationplan.IsRecorded(*r, last) {
			return false, fault.New(fault.Internal, "finish the rotation", "the step %s of %s is not done yet", last.Phase, last.Role)
		}
		rec.Rotation = nil
		if err := a.publish(ctx, *rec, *r); err != nil {
			return false, err
		}
		return true, a.noteRevoked(ctx, rec, *r)
	})
}

// AcceptFormerKeys lets new control planes read what former encryption keys have encrypted, since a snapshot may be older than the key in use.
// That is the phase of a rotation in which both are accepted, and RotateSecrets finishes it. Without former keys it changes nothing. Safe to
// repeat.
func (a *Rotations) AcceptFormerKeys(ctx context.Context, in RotationInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "accepting previous encryption keys")()
	return a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		if len(rec.Former.Keys) == 0 || rec.Rotation != nil && rec.Rotation.ID == in.ID {
			return false, nil
		}
		configs := slices.Clone(rec.Pinned.BaseConfig)
		for i, b := range configs {
			if b.Role != cluster.RoleControlPlane {
				continue
			}
			base, err := a.Store.Object(ctx, rec.Ref, b.Ref)
			if err != nil {
				return false, err
			}
			for _, f := range rec.Former.Keys {
				former, err := a.Store.Object(ctx, rec.Ref, f.Ref)
				if err != nil {
					return false, err
				}
				if base, err = a.Secrets.AcceptKeys(base, former); err != nil {
					return false, err
				}
			}
			if configs[i], err = a.storeBase(ctx, rec.Ref, b, in.ID, base); err != nil {
				return false, err
			}
		}
		rec.Pinned.BaseConfig = configs
		switch r := rec.Rotation; {
		case r == nil:
			rec.Rotation = rotationplan.AcceptingKeys(*rec, in.ID, a.Now())
		case r.Secret == cluster.EncryptionKey && r.ControlPlanes == cluster.RotationDrop:
			rec.Rotation = rotationplan.EncryptAgain(*r)
		}
		return true, nil
	})
}
