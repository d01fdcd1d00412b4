package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// KeptVolumeFinder finds the volumes that deletions have kept.
type KeptVolumeFinder struct {
	Store  Store
	Clouds Clouds
}

// LookFor asks the cloud for some kept volumes, and forgets those that are gone.
func (c KeptVolumeFinder) LookFor(ctx context.Context, name string, k cluster.KeptVolumes) error {
	p, _, err := c.Clouds.Open(ctx, k.Cloud)
	cleaner, ok := p.(cloud.Cleaner)
	if err != nil || !ok {
		return err
	}
	found, err := cleaner.FindVolumes(ctx, k.Volumes)
	if err != nil {
		return err
	}
	return c.ForgetGone(ctx, name, k, found, false)
}

// ForgetGone forgets those of some volumes that were not found, if the account is theirs: it is recorded, or one of them is or was seen there.
func (c KeptVolumeFinder) ForgetGone(ctx context.Context, name string, k cluster.KeptVolumes, found []cluster.ControllerResource, seen bool) error {
	gone := slices.DeleteFunc(slices.Clone(k.Volumes), func(v cluster.VolumeObject) bool {
		return slices.ContainsFunc(found, func(r cluster.ControllerResource) bool { return r.ID == v.Handle })
	})
	if len(gone) == 0 {
		return nil
	}
	if !seen && len(gone) == len(k.Volumes) {
		if _, account, err := c.Clouds.Open(ctx, k.Cloud); err != nil || !slices.Contains(k.Accounts, account) {
			return err
		}
	}
	rec, _, err := c.Store.Record(ctx, name)
	if err != nil {
		return err
	}
	_, err = ChangeControllerObjects(ctx, c.Store, rec.Ref, func(rec *cluster.Record) bool {
		rec.ForgetVolumes(gone)
		return true
	})
	return err
}

// Open returns the cloud of a deleted cluster, and a stand-in for its record that has only its kept volumes.
func (c KeptVolumeFinder) Open(ctx context.Context, ref cluster.Ref) (cluster.Record, cloud.Provider, error) {
	out := cluster.Record{Ref: ref, Phase: cluster.PhaseDeleted}
	rec, _, err := c.Store.Record(ctx, ref.Name)
	if err != nil {
		return out, nil, err
	}
	for _, k := range rec.KeptVolumes() {
		if k.UID == ref.UID {
			out.Spec.Cloud, out.Accounts, out.ControllerObjects.Volumes = k.Cloud, k.Accounts, append(out.ControllerObjects.Volumes, k.Volumes...)
		}
	}
	if len(out.ControllerObjects.Volumes) == 0 { // an earlier attempt has deleted them, or their cluster is recovered
		return out, nil, nil
	}
	p, _, err := c.Clouds.Open(ctx, out.Spec.Cloud)
	return out, p, err
}
