package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/plan/poolplan"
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
	had, gets, err := readPools(ctx, r.Store, *rec, pool)
	if err != nil {
		return err
	}
	claims, err := r.Claims.All(ctx)
	if err != nil {
		return err
	}
	if refusals := poolplan.PoolRefusals(rec.Ref, had, gets, withoutLost(ctx, r.Clouds, *rec, had, gets, claims)); len(refusals) > 0 {
		return fault.New(fault.Invalid, op, "%s: %s", refusals[0].Field, refusals[0].Reason)
	}
	setPool(rec, pool, gets)
	rec.SpecDigest, rec.Due = SpecDigestOf(*rec), plan.SortedSet(append(slices.Clip(rec.Due), dueGroups))
	return nil
}

// Resize is what makes up for dead machines in a change that ResolveUpgrade has checked.
type Resize struct {
	Pool cluster.Source `json:"pool"`
	// Min has the lower ones, by node group.
	Min map[string]int `json:"min,omitempty"`
	// Answering are the names of the nodes that are not dead.
	Answering []string `json:"answering"`
}

// resize records a Resize, unless that is nil. It leaves out a pool that gives an answering node another config or image: only a whole change
// checks and tries those.
func (r *Records) resize(ctx context.Context, rec *cluster.Record, in *Resize) error {
	if in == nil {
		return nil
	}
	had, gets, err := readPools(ctx, r.Store, *rec, in.Pool)
	if err != nil {
		return err
	}
	if !poolplan.ChangesNodes(had, gets, in.Answering) {
		was := rec.Spec
		setPool(rec, in.Pool, gets)
		rec.HealthySettings = stillHealthy(*rec, was)
	}
	rec.Spec.NodeGroups = slices.Clone(rec.Spec.NodeGroups)
	for i, g := range rec.Spec.NodeGroups {
		if least, ok := in.Min[g.Name]; ok {
			rec.Spec.NodeGroups[i].Min = min(g.Min, least)
		}
	}
	rec.SpecDigest = SpecDigestOf(*rec)
	return nil
}

func setPool(rec *cluster.Record, src cluster.Source, pool cluster.Pool) {
	next := rec.Spec
	next.Cloud.Pool = src
	keepDocuments(rec, next)
	rec.Spec, rec.Pinned.OwnImages = next, pool.OwnImages()
}

// SpecDigestOf returns the digest that the spec of a record has.
func SpecDigestOf(rec cluster.Record) string {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}
	return c.Normalise().Digest()
}
