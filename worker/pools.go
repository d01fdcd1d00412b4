package worker

import (
	"context"
	"path"
	"sync"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// poolStore implements registry.PoolStore.
type poolStore struct {
	bodies   *store.Store
	claims   *store.Claims
	clusters activities.Store
	// pools has the last pool that was read of each cluster, by the folder of its key.
	pools sync.Map
}

// decodedPool is a pool with the digest of its file.
type decodedPool struct {
	sha256 string
	pool   cluster.Pool
}

func (s *poolStore) Pool(ctx context.Context, src cluster.Source) (cluster.Pool, error) {
	folder := path.Dir(src.Ref)
	if last, ok := s.pools.Load(folder); ok && last.(decodedPool).sha256 == src.SHA256 {
		return last.(decodedPool).pool, nil
	}
	body, err := s.bodies.GetBody(ctx, src.Ref, src.SHA256)
	if err != nil {
		return cluster.Pool{}, fault.Wrap(fault.KindOf(err), "read spec.cloud.pool", err)
	}
	pool, err := decode.StoredPool(body.Reveal())
	if err != nil {
		return pool, fault.Wrap(fault.Invalid, "read spec.cloud.pool", err)
	}
	s.pools.Store(folder, decodedPool{src.SHA256, pool})
	return pool, nil
}

func (s *poolStore) Claims(ctx context.Context) ([]cluster.Claim, error) { return s.claims.All(ctx) }

func (s *poolStore) PutClaim(ctx context.Context, c cluster.Claim) (cluster.Claim, error) {
	return s.claims.Put(ctx, c)
}

func (s *poolStore) Bundle(ctx context.Context, ref cluster.Ref) (secrets.Value, error) {
	_, bundle, err := activities.OpenCluster(ctx, s.clusters, ref)
	return bundle, err
}

func (s *poolStore) Record(ctx context.Context, ref cluster.Ref) (cluster.Record, error) {
	rec, _, err := activities.ReadRecord(ctx, s.clusters, ref)
	return rec, err
}
