package registry

import (
	"context"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/machines"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// PoolStore keeps the claims of a pool.
type PoolStore = machines.Store

// PoolNodes reaches the machines of a pool.
type PoolNodes = machines.Nodes

// Opener opens accounts, as a Registry does.
type Opener interface {
	Open(ctx context.Context, spec cluster.Cloud) (cloud.Provider, string, error)
}

// WithPools returns accounts among which pools work. A Registry alone opens them without store and machine API, so that all their requests fail.
func WithPools(clouds Opener, store PoolStore, nodes PoolNodes) Opener {
	return withPools{clouds, machines.New(store, nodes)}
}

type withPools struct {
	clouds Opener
	pools  *machines.Pools
}

// poolAccount names all pools: their claims are in one store, whichever files list the machines.
const poolAccount = "pool"

func (w withPools) Open(ctx context.Context, spec cluster.Cloud) (cloud.Provider, string, error) {
	if spec.Provider == catalog.Machines().Name {
		return w.pools.Open(spec.Pool), poolAccount, nil
	}
	return w.clouds.Open(ctx, spec)
}

func openMachines(context.Context, cloud.Access) (cloud.Provider, error) {
	return machines.New(nil, nil).Open(cluster.Source{}), nil
}
