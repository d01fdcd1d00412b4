package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
)

// replacePool gives a record another pool, unless that is zero. Errors: Invalid on a cloud, and if the pool loses a machine that is in use.
func (r *Records) replacePool(ctx context.Context, rec *cluster.Record, pool cluster.Source) error {
	const op = "check the pool"
	if pool == (cluster.Source{}) || pool == rec.Spec.Cloud.Pool {
		return nil
	}
	if !rec.Spec.Cloud.HasPool() {
		return fault.New(fault.Invalid, op, "cluster %q is not on a pool", rec.Ref.Name)
	}
	had, err := ReadPool(ctx, r.Store, rec.Ref, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	gets, err := ReadPool(ctx, r.Store, rec.Ref, cluster.Cloud{Pool: pool})
	if err != nil {
		return err
	}
	claims, err := r.Claims.All(ctx)
	if err != nil {
		return err
	}
	if refusals := plan.PoolRefusals(rec.Ref, had, gets, claims); len(refusals) > 0 {
		return fault.New(fault.Invalid, op, "%s: %s", refusals[0].Field, refusals[0].Reason)
	}
	rec.Spec.Cloud.Pool, rec.Pinned.OwnImages = pool, gets.OwnImages()
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}
	rec.SpecDigest, rec.Due = c.Normalise().Digest(), plan.SortedSet(append(slices.Clip(rec.Due), dueGroups))
	return nil
}
