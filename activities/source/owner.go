package source

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// owns reports whether there is a cluster, and it belongs to the source.
func (f *follower) owns() bool { return f.exists() && f.src.Owns(f.rec, *f.c) }

// nameOwner writes the source into the record of a cluster that it has followed since a release without owners.
func (f *follower) nameOwner(ctx context.Context) error {
	if f.rec.Owner != (cluster.Owner{}) || !f.owns() {
		return nil
	}
	return f.writeOwner(ctx, cluster.Owner{Source: f.src.Name, Adopted: f.src.Adopts(f.c.Name) && !f.c.Opened(f.rec)})
}

// noteAdoption notes from whom a Cluster object may take its cluster, when the workers begin to list it. For a Git source,
// ichor source add does that.
func (s *Sources) noteAdoption(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) error {
	name, object := cluster.Owner{Source: src.Name}.Object()
	if !object || len(status.Clusters) == 0 {
		return nil
	}
	switch c := &status.Clusters[0]; {
	case !src.Adopts(name):
		c.AdoptFrom = ""
	case c.AdoptFrom == "":
		rec, _, err := s.Store.Record(ctx, name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		c.AdoptFrom = rec.OwnershipID()
	}
	return nil
}

// claim reports whether the source may change the cluster that exists, which it adopts if it has to and may. If not, it sets
// the state that says why.
func (f *follower) claim(ctx context.Context) (bool, error) {
	switch {
	case f.owns():
		return true, nil
	case f.src.MayChange(f.rec, *f.c):
		err := f.writeOwner(ctx, cluster.Owner{Source: f.src.Name, Adopted: true, Adoptions: f.rec.Owner.Adoptions + 1})
		return err == nil, err
	}
	f.refuse()
	return false, nil
}

// refuse sets the state for a cluster of another.
func (f *follower) refuse() {
	f.c.Applied, f.c.Drift = "", gitops.FollowedDrift{}
	why := "the cluster exists, and this source has not created it"
	if o := f.rec.Owner; o.Source != "" && o.Source != f.src.Name {
		why = "the cluster belongs to " + o.String()
	}
	others := slices.DeleteFunc(slices.Clone(f.src.Adopt), func(name string) bool { return name == f.c.Name })
	if f.src.Adopts(f.c.Name) {
		f.set(gitops.FollowRefused, "%s, which got it after --adopt was given here; to take it: %s", why, remedy.AdoptAgain(f.src.Name, f.c.Name, others...))
		return
	}
	f.set(gitops.FollowRefused, "%s; to let the source change it: %s", why, remedy.Adopt(f.src.Name, f.c.Name, others...))
}

// writeOwner names the source in the record, with the labels of its file. That is no change of the cluster. Errors: Conflict
// when the record has changed since it was read; the next attempt decides again.
func (f *follower) writeOwner(ctx context.Context, owner cluster.Owner) error {
	rec := f.rec
	rec.Owner = owner
	rec.Relabel(f.c.Labels)
	rev, err := f.Store.PutRecord(withCause(ctx, labelsCause(f.src, *f.c)), rec, f.rev)
	if err == nil {
		f.rec, f.rev = rec, rev
	}
	return err
}
