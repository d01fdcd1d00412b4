package rotate

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
)

// RevokeSecretResult has what is still accepted.
type RevokeSecretResult struct {
	// OtherTokens are the Secrets of bootstrap tokens that no machine config has. A long list is cut, and ends with the number of the others.
	OtherTokens []string `json:"otherTokens,omitempty"`
}

// RevokeSecret removes the old secret from the objects of the cluster, which still accept it when no node has it any more: an authority from those
// that extension API servers trust, or the Secret of a bootstrap token. It is called after the last step. Safe to repeat. Errors: NotYet when the
// time is over.
func (a *Rotations) RevokeSecret(ctx context.Context, in RotationInput) (RevokeSecretResult, error) {
	var out RevokeSecretResult
	r, api, err := a.objects(ctx, in)
	if err != nil {
		return out, err
	}
	err = attempt.Poll(ctx, "revoke the old "+string(r.Secret), a.Timing.Poll, func(ctx context.Context) (_ bool, _ string, err error) {
		ctx, cancel := attempt.Within(ctx, objectsTimeout)
		defer cancel()
		if r.Secret == cluster.BootstrapToken {
			out.OtherTokens, err = a.revokeToken(ctx, r, api)
		} else {
			err = a.revokeAuthority(ctx, r, api)
		}
		if err != nil {
			return false, fault.MessageOf(err), err
		}
		return true, "", nil
	})
	return out, err
}

// noteRevoked adds the old secret of a rotation to those that a restored cluster must not accept.
func (a *Rotations) noteRevoked(ctx context.Context, rec *cluster.Record, r cluster.Rotation) error {
	if r.Secret != cluster.BootstrapToken {
		rec.Revoked.Authorities = rec.Revoked.Authorities || r.Secret == cluster.KubernetesCA || r.Secret == cluster.AggregatorCA
		return nil
	}
	old, err := a.Store.Object(ctx, rec.Ref, r.Old)
	if err != nil {
		return err
	}
	token, err := a.Secrets.Credential(old, r.Secret)
	id, _, _ := strings.Cut(token.RevealString(), ".")
	rec.Revoked.Tokens = append(slices.Clone(rec.Revoked.Tokens), id)
	return err
}

// RevokeAgainInput names a cluster whose etcd was restored.
type RevokeAgainInput struct {
	Ref cluster.Ref `json:"ref"`
}

// RevokeAgain removes from the objects of a cluster what earlier rotations have revoked, since its snapshot may be older than these. Safe to repeat.
// Errors: NotYet when the time is over.
func (a *Rotations) RevokeAgain(ctx context.Context, in RevokeAgainInput) error {
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return err
	}
	api, err := a.Objects.OpenRotation(ctx, rec, bundle, "")
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "revoke previous secrets", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		ctx, cancel := attempt.Within(ctx, objectsTimeout)
		defer cancel()
		if err := api.Revoke(ctx, rec.Revoked); err != nil {
			return false, fault.MessageOf(err), err
		}
		return true, "", nil
	})
}

// revokeToken keeps the old token unless machines can join with the new one.
func (a *Rotations) revokeToken(ctx context.Context, r rotating, api RotationAPI) ([]string, error) {
	want := func(version rotationplan.SecretVersion, accepted bool, otherwise string) error {
		ok, err := a.accepts(ctx, api, r, version)
		if err == nil && ok != accepted {
			err = fault.New(fault.NotYet, "try a bootstrap token", "%s", otherwise)
		}
		return err
	}
	if err := want(rotationplan.NewSecret, true, "the API refuses the new token"); err != nil {
		return nil, err
	}
	former, err := a.Secrets.Credential(r.versions.Old, r.Secret)
	if err != nil {
		return nil, err
	}
	current, err := a.Secrets.Credential(r.versions.New, r.Secret)
	if err != nil {
		return nil, err
	}
	others, err := api.DeleteBootstrapToken(ctx, former, current)
	if err != nil {
		return nil, err
	}
	return wire.FirstOf(others, wire.MostNames), want(rotationplan.OldSecret, false, "the API still accepts the old token")
}

func (a *Rotations) revokeAuthority(ctx context.Context, r rotating, api RotationAPI) error {
	former, err := a.Secrets.Authority(r.versions.Old, r.Secret)
	if err != nil {
		return err
	}
	current, err := a.Secrets.Authority(r.versions.New, r.Secret)
	if err != nil {
		return err
	}
	return api.ReplaceExtensionTrust(ctx, former, current)
}
