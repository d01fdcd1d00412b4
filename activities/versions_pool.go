package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/cluster/decode"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan/poolplan"
)

// PoolClaims reads who has the machines of pools.
type PoolClaims interface {
	// Claims returns the claims of all machines, or an error.
	Claims(ctx context.Context) ([]cluster.Claim, error)
}

// ReadPool returns the stored pool of a cluster's spec; zero on a cloud. Errors: those of the store; Invalid for a document that is
// no pool with all its patches.
func ReadPool(ctx context.Context, s Store, ref cluster.Ref, c cluster.Cloud) (cluster.Pool, error) {
	const op = "read the pool"
	if !c.HasPool() {
		return cluster.Pool{}, nil
	}
	body, err := s.Body(ctx, ref, c.Pool.Ref, c.Pool.SHA256)
	if err != nil {
		return cluster.Pool{}, err
	}
	pool, err := decode.StoredPool(body.Reveal())
	for _, m := range pool.Spec.Machines {
		if i := slices.IndexFunc(m.Patches, func(s cluster.Source) bool { return s.Inline == "" }); i >= 0 {
			return cluster.Pool{}, fault.New(fault.Invalid, op, "%s was not stored with the pool", m.PatchField(i))
		}
	}
	return pool, fault.Wrap(fault.Invalid, op, err)
}

// pools returns the recorded and the wanted pool, if they differ.
func (v *Versions) pools(ctx context.Context, rec cluster.Record, want cluster.Spec) (had, gets cluster.Pool, err error) {
	if samePool(rec.Spec, want) {
		return had, gets, nil
	}
	return readPools(ctx, v.Store, rec, want.Cloud.Pool)
}

// readPools returns the recorded pool and another one.
func readPools(ctx context.Context, s Store, rec cluster.Record, other cluster.Source) (had, gets cluster.Pool, err error) {
	if had, err = ReadPool(ctx, s, rec.Ref, rec.Spec.Cloud); err == nil {
		gets, err = ReadPool(ctx, s, rec.Ref, cluster.Cloud{Pool: other})
	}
	return had, gets, err
}

func samePool(a, b cluster.Spec) bool { return a.Cloud.Pool.SHA256 == b.Cloud.Pool.SHA256 }

// patchesMachines reports whether a spec changes the patches of single machines.
func (v *Versions) patchesMachines(ctx context.Context, rec cluster.Record, want cluster.Spec) (bool, error) {
	had, gets, err := v.pools(ctx, rec, want)
	return len(cluster.PatchedDifferently(had, gets)) > 0, err
}

// checkPool is patchesMachines for a change that is not checked yet. Errors: Invalid if the pool loses a machine that is in use.
func (v *Versions) checkPool(ctx context.Context, rec cluster.Record, want cluster.Spec) (patches bool, err error) {
	had, gets, err := v.pools(ctx, rec, want)
	if err != nil || samePool(rec.Spec, want) {
		return false, err
	}
	claims, err := v.Claims.Claims(ctx)
	if err != nil {
		return false, err
	}
	var problems ProblemList
	for _, r := range poolplan.PoolRefusals(rec.Ref, had, gets, withoutLost(ctx, v.Clouds, rec, had, gets, claims)) {
		problems.Add(r.Field, "%s", r.Reason)
	}
	if len(problems) > 0 {
		return false, fault.Wrap(fault.Invalid, "check the pool", problems)
	}
	return len(cluster.PatchedDifferently(had, gets)) > 0, nil
}
