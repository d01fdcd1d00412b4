package versionact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// PoolClaims reads who has the machines of pools.
type PoolClaims interface {
	// Claims returns the claims of all machines, or an error.
	Claims(ctx context.Context) ([]cluster.Claim, error)
}

// pools returns the recorded and the wanted pool, if they differ.
func (v *Versions) pools(ctx context.Context, rec cluster.Record, want cluster.Spec) (had, gets cluster.Pool, err error) {
	if activities.SamePool(rec.Spec, want) {
		return had, gets, nil
	}
	return activities.ReadPools(ctx, v.Store, rec, want.Cloud.Pool)
}

// patchesMachines reports whether a spec changes the patches of single machines.
func (v *Versions) patchesMachines(ctx context.Context, rec cluster.Record, want cluster.Spec) (bool, error) {
	had, gets, err := v.pools(ctx, rec, want)
	return len(cluster.PatchedDifferently(had, gets)) > 0, err
}

// checkPool is patchesMachines for a change that is not checked yet. Errors: Invalid if the pool loses a machine that is in use.
func (v *Versions) checkPool(ctx context.Context, rec cluster.Record, want cluster.Spec) (patches bool, err error) {
	had, gets, err := v.pools(ctx, rec, want)
	if err != nil || activities.SamePool(rec.Spec, want) {
		return false, err
	}
	claims, err := v.Claims.Claims(ctx)
	if err != nil {
		return false, err
	}
	var problems activities.ProblemList
	for _, r := range poolplan.PoolRefusals(rec.Ref, had, gets, activities.WithoutLost(ctx, v.Clouds, rec, had, gets, claims)) {
		problems.Add(r.Field, "%s", r.Reason)
	}
	if len(problems) > 0 {
		return false, fault.Wrap(fault.Invalid, "check the pool", problems)
	}
	return len(cluster.PatchedDifferently(had, gets)) > 0, nil
}
