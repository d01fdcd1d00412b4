package adapter

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// PoolClaims implements versionact.PoolClaims.
type PoolClaims struct{ Store *store.Claims }

// Claims implements versionact.PoolClaims.
func (c PoolClaims) Claims(ctx context.Context) ([]cluster.Claim, error) { return c.Store.All(ctx) }
