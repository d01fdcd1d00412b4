package backup

import (
	"context"
	"encoding/json"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// claimsObject is the name of the claims of a cluster's machines among the objects that are copied with its record. It is no key of the store.
const claimsObject = "claims"

// poolOf returns nil for a cluster on a cloud.
func (b *Backups) poolOf(ctx context.Context, rec cluster.Record) (pool cloud.Pool, err error) {
	if rec.Spec.Cloud.HasPool() {
		var p cloud.Provider
		p, _, err = b.Clouds.Open(ctx, rec.Spec.Cloud)
		pool, _ = p.(cloud.Pool)
	}
	return pool, err
}

// copyClaims adds the claims to the objects, so that worker nodes that outlast the store remain the cluster's.
func (b *Backups) copyClaims(ctx context.Context, rec cluster.Record, objects map[string]secrets.Value) error {
	pool, err := b.poolOf(ctx, rec)
	if pool == nil {
		return err
	}
	claims, err := pool.Claims(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return err
	}
	body, err := json.Marshal(claims)
	objects[claimsObject] = secrets.NewValue(body)
	return fault.Wrap(fault.Internal, "copy the claims of the machines", err)
}

// recoverClaims is cloud.Pool.Recover. copied may be empty.
func (b *Backups) recoverClaims(ctx context.Context, rec cluster.Record, copied secrets.Value) error {
	pool, err := b.poolOf(ctx, rec)
	if pool == nil {
		return err
	}
	var claims []cluster.Claim
	if !copied.Empty() && json.Unmarshal(copied.Reveal(), &claims) != nil {
		return fault.New(fault.Invalid, "read the copied claims of the machines", "they cannot be decoded")
	}
	return pool.Recover(ctx, cloud.Owner{Cluster: rec.Ref}, claims)
}
