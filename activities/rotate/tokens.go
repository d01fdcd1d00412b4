package rotate

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RenewTokensResult says how long the former key is needed.
type RenewTokensResult struct {
	// Until is when no running pod uses a token of the former key any more.
	Until time.Time `json:"until"`
	// Secrets are those whose token was replaced, by namespace and name. A long list is cut, and ends with the number of the others.
	Secrets []string `json:"secrets,omitempty"`
}

// RenewTokens has the tokens in Secrets replaced that the new service account key has not signed, and returns when pods have replaced theirs. It is
// called when all API servers sign with the new key, and records the time of its first call. Safe to repeat.
func (a *Rotations) RenewTokens(ctx context.Context, in RotationInput) (RenewTokensResult, error) {
	defer attempt.Heartbeat(ctx, "renewing tokens")()
	var out RenewTokensResult
	r, api, err := a.objects(ctx, in)
	if err != nil {
		return out, err
	}
	current, err := a.Secrets.TokenKey(r.versions.New)
	if err != nil {
		return out, err
	}
	renewed, err := api.RenewTokens(ctx, current)
	if err != nil {
		return out, err
	}
	out.Secrets = wire.FirstOf(renewed, wire.MostNames)
	life, err := api.TokenLife(ctx)
	if err != nil {
		return out, err
	}
	rec, err := a.swap(ctx, in.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Rotation == nil || rec.Rotation.ID != in.ID {
			return false, fault.New(fault.Conflict, "note the time of a rotation", "the record has another rotation, or none")
		}
		now := *rec.Rotation
		if !now.Settled.IsZero() {
			return false, nil
		}
		now.Settled = a.Now().UTC()
		rec.Rotation = &now
		return true, nil
	})
	if err == nil {
		out.Until = rec.Rotation.Settled.Add(life)
	}
	return out, err
}

// RenewRestoredTokens has the tokens in Secrets replaced that a restored cluster refuses, since its snapshot is older than the service
// account key. It returns these Secrets as RenewTokensResult does, also when it is repeated. Errors: NotYet when the time is over.
func (a *Rotations) RenewRestoredTokens(ctx context.Context, in RevokeAgainInput) ([]string, error) {
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return nil, err
	}
	api, err := a.Objects.OpenRotation(ctx, rec, bundle, "")
	if err != nil {
		return nil, err
	}
	var renewed []string
	err = attempt.Poll(ctx, "renew tokens of service accounts", a.Timing.Poll, func(ctx context.Context) (_ bool, _ string, err error) {
		ctx, cancel := attempt.Within(ctx, objectsTimeout)
		defer cancel()
		renewed, err = api.RenewRefusedTokens(ctx, rec.BootstrapMachine) // each restore has another
		return err == nil, "", err
	})
	return wire.FirstOf(renewed, wire.MostNames), err
}
