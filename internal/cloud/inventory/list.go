package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// items lists all resources of a kind that have the owner's tags.
func (v *Inventory[D]) items(ctx context.Context, k Kind[D], owner cloud.Owner) ([]Item[D], error) {
	if owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list "+k.Name+"s", "the owner has no cluster uid")
	}
	found, err := k.List(ctx, owner)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(found, func(i Item[D]) bool { return !owner.Has(i.Tags) }), nil
}

// Read reads one resource. The error is NotYet if the resource may only be invisible.
func (v *Inventory[D]) Read(ctx context.Context, k Kind[D], id string) (Item[D], error) {
	i, err := k.Get(ctx, id)
	if k.EventuallyConsistent && fault.Is(err, fault.NotFound) {
		return i, v.Existence.Missing("read "+k.Name, id)
	}
	return i, err
}

// GetResource implements cloud.Infrastructure. The error is NotYet if the resource may only be
// invisible.
func (v *Inventory[D]) GetResource(ctx context.Context, r cloud.Resource) (cloud.Resource, error) {
	k, err := v.Kind(r.Kind)
	if err != nil {
		return r, err
	}
	i, err := v.Read(ctx, k, r.ID)
	if err != nil {
		return r, err
	}
	now := k.resource(&i)
	now.Key, now.Cluster, now.Foreign = r.Key, r.Cluster, r.Foreign
	return *now, nil
}

// ListResources implements cloud.Infrastructure. Kinds that are deleted with their parents are listed
// only if there are such parents.
func (v *Inventory[D]) ListResources(ctx context.Context, owner cloud.Owner) ([]cloud.Resource, error) {
	found := make([][]Item[D], len(v.Kinds))
	list := func(parts bool) error {
		return cloud.EachRead(ctx, len(v.Kinds), func(n int) (err error) {
			k := v.Kinds[n]
			if whole := v.wholeOf(n); (whole != n) == parts && (whole == n || len(found[whole]) > 0) {
				found[n], err = v.items(ctx, k, owner)
			}
			return err
		})
	}
	if err := list(false); err != nil {
		return nil, err
	}
	if !cloud.LeavesOutParts(ctx) {
		if err := list(true); err != nil {
			return nil, err
		}
	}
	out := []cloud.Resource{}
	for n, k := range v.Kinds {
		slices.SortFunc(found[n], func(a, b Item[D]) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
		for i := range found[n] {
			r := k.resource(&found[n][i])
			r.Deletion = k.Deletion
			out = append(out, *r)
		}
	}
	return out, nil
}

// wholeOf returns the index of the kind with which the cloud deletes the nth kind: n itself if that has
// a deletion of its own.
func (v *Inventory[D]) wholeOf(n int) int {
	for {
		k := v.Kinds[n]
		if k.Deletion == nil || !k.Deletion.WithParent {
			return n
		}
		n = slices.IndexFunc(v.Kinds, func(o Kind[D]) bool { return o.Name == k.Within })
	}
}

// DeleteResource implements cloud.Infrastructure. The error is Unsafe for a resource without the
// identity tags, and Conflict while other resources use it.
func (v *Inventory[D]) DeleteResource(ctx context.Context, r cloud.Resource) (bool, error) {
	op := "delete " + r.Kind
	if r.Foreign {
		return false, fault.New(fault.Unsafe, op, "%s existed before the cluster", r.ID)
	}
	k, err := v.Kind(r.Kind)
	if err != nil {
		return false, err
	}
	i, err := v.Read(ctx, k, r.ID)
	if err == nil && k.Tags != nil {
		i.Tags, err = k.Tags(ctx, r.ID)
	}
	if fault.Is(err, fault.NotFound) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if !r.Named(i.Tags) {
		return false, fault.New(fault.Unsafe, op, "%s does not carry the tags of %q of this cluster", r.ID, r.Key)
	}
	if v.accepted.Has(r.ID) {
		return false, nil
	}
	if err := k.Remove(ctx, &i); err != nil {
		return false, err
	}
	v.accepted.Add(r.ID)
	if k.EventuallyConsistent {
		// The cloud has confirmed the deletion, so the next read that does not find it is proof.
		v.Existence.Deleted(r.ID)
	}
	if _, err := v.Read(ctx, k, r.ID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	return true, nil
}
