package roles

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Account is what other activities need of the roles of clusters.
type Account struct {
	Store  activities.Store
	Clouds activities.Clouds
	// KeySet returns the JSON Web Key Set with the service account keys of some PKI bundles.
	KeySet func(bundles ...secrets.Value) ([]byte, error)
	Timing wire.Timing
}

func (a Account) open(ctx context.Context, ref cluster.Ref) (cluster.Record, cloud.OwnRoles, error) {
	rec, _, err := activities.ReadRecord(ctx, a.Store, ref)
	if err == nil {
		err = activities.CheckMayCreate(rec, ref)
	}
	if err != nil {
		return rec, nil, err
	}
	account, err := a.accountOf(ctx, rec)
	return rec, account, err
}

func (a Account) accountOf(ctx context.Context, rec cluster.Record) (cloud.OwnRoles, error) {
	p, _, err := a.Clouds.Open(ctx, rec.Spec.Cloud)
	account, ok := p.(cloud.OwnRoles)
	if err == nil && !ok {
		err = fault.New(fault.Internal, "open the cloud account", "its provider has no roles")
	}
	return account, err
}

// swap changes the roles of a record, and what is due for them.
func (a Account) swap(ctx context.Context, ref cluster.Ref, change func(*cluster.Record)) (cluster.Record, error) {
	return activities.SwapRecord(ctx, a.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		was := rec.Roles
		if change(rec); len(rec.Roles.Pods) == 0 {
			rec.Roles.Pods = nil
		}
		return !reflect.DeepEqual(was, rec.Roles), activities.CheckMayCreate(*rec, ref)
	})
}

// PublishKeys implements rotate.Verifiers.
func (a Account) PublishKeys(ctx context.Context, rec cluster.Record) error {
	if !rec.Roles.Signs {
		return nil
	}
	account, err := a.accountOf(ctx, rec)
	if err != nil {
		return err
	}
	return a.publish(ctx, rec, account)
}

// publish publishes the key of the record's bundle, and during its rotation both.
func (a Account) publish(ctx context.Context, rec cluster.Record, account cloud.OwnRoles) error {
	stored := []string{rec.Pinned.Bundle}
	if r := rec.Rotation; r != nil && r.Secret == cluster.ServiceAccountKey {
		stored = []string{r.Old, r.New}
	}
	var bundles []secrets.Value
	for _, key := range stored {
		bundle, err := a.Store.Object(ctx, rec.Ref, key)
		if err != nil {
			return err
		}
		bundles = append(bundles, bundle)
	}
	keys, err := a.KeySet(bundles...)
	if err != nil {
		return err
	}
	return a.until(ctx, "publish the keys of service accounts", func(ctx context.Context) error { return account.EnsureIssuer(ctx, rec.Ref, keys) })
}

// DeleteRoles implements activities.OwnRoles.
func (a Account) DeleteRoles(ctx context.Context, rec cluster.Record) error {
	if !rec.Roles.MayExist && !rec.Roles.Issuer {
		return nil
	}
	account, err := a.accountOf(ctx, rec)
	if err != nil {
		return err
	}
	return a.prune(ctx, rec, account, nil, false)
}

// prune deletes all that the record says may exist, except some roles and, if it is to stay, the issuer.
func (a Account) prune(ctx context.Context, rec cluster.Record, account cloud.OwnRoles, roles []cloud.Role, issuer bool) error {
	return a.until(ctx, "delete roles", func(ctx context.Context) (err error) {
		if rec.Roles.MayExist {
			_, err = account.EnsureRoles(ctx, rec.Ref, roles, true)
		}
		if err == nil && rec.Roles.Issuer && !issuer {
			err = account.DeleteIssuer(ctx, rec.Ref)
		}
		return err
	})
}

// until repeats a call while the cloud asks for patience. Other errors end the attempt, so that people soon learn of them.
func (a Account) until(ctx context.Context, what string, call func(context.Context) error) (last error) {
	soon := func(n int) time.Duration { return a.Timing.Poll * time.Duration(min(n, 4)) / 4 }
	err := attempt.PollAt(ctx, what, soon, func(ctx context.Context) (bool, string, error) {
		if last = call(ctx); fault.Is(last, fault.NotYet, fault.RateLimited) {
			return false, "", last
		}
		return true, "", nil
	})
	return cmp.Or(err, last)
}
