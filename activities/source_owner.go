package activities

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// owns reports whether there is a cluster, and it belongs to the source.
func (f *follower) owns() bool { return f.exists() && f.src.Owns(f.rec, *f.c) }

// nameOwner writes the source into the record of a cluster that it has followed since a release without owners.
func (f *follower) nameOwner(ctx context.Context) error {
	if f.rec.Owner != (cluster.Owner{}) || !f.owns() {
		return nil
	}
	return f.writeOwner(ctx, f.src.Adopts(f.c.Name) && !f.c.Opened(f.rec))
}

// claim reports whether the source may change the cluster that exists, which it adopts if it has to and may. If not, it sets
// the state that says why.
func (f *follower) claim(ctx context.Context) (bool, error) {
	switch {
	case f.owns():
		return true, nil
	case f.src.Adopts(f.c.Name):
		err := f.writeOwner(ctx, true)
		return err == nil, err
	}
	f.refuse()
	return false, nil
}

// refuse sets the state for a cluster of another.
func (f *follower) refuse() {
	f.c.Applied, f.c.Drift = "", cluster.FollowedDrift{}
	why := "the cluster exists, and this source has not created it"
	if o := f.rec.Owner; o.Source != "" && o.Source != f.src.Name {
		why = "the cluster belongs to " + o.String()
	}
	f.set(cluster.FollowRefused, "%s; to let the source change it: ichor source add %s --adopt %s",
		why, f.src.Name, strings.Join(append(slices.Clone(f.src.Adopt), f.c.Name), ","))
}

// writeOwner names the source in the record. That is no change of the cluster, so the time of the record stays. Errors: Conflict
// when the record has changed since it was read; the next attempt decides again.
func (f *follower) writeOwner(ctx context.Context, adopted bool) error {
	rec := f.rec
	rec.Owner = cluster.Owner{Source: f.src.Name, Adopted: adopted}
	rev, err := f.Store.PutRecord(ctx, rec, f.rev)
	if err == nil {
		f.rec, f.rev = rec, rev
	}
	return err
}
