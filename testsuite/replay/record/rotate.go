package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

const rotated = "rotated"

// rotate records how all secrets of a cluster are replaced, and one of them once more.
func (r *recorder) rotate(ctx context.Context) error {
	c, err := r.spec(rotated)
	if err != nil {
		return err
	}
	one := 1
	c.Spec.Talos.Version = "v1.14.1" // older configs have no list of keys
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	c.Spec.NodeGroups[0].Min, c.Spec.NodeGroups[0].Count = 0, &one
	id := cluster.LifecycleID(rotated)
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "rotate", rotated, "--yes", "--old-tokens", "1s")
		},
		r.saving("rotate", id),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "rotate", rotated, "talos-ca", "--yes") },
		r.saving("rotate-again", id),
		r.deleting(rotated),
	)
}
