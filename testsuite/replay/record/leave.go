package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// whatLeave is the scenario that ends with a released cluster.
const whatLeave = "leave"

// leave records the replacement of a ready control plane, which is drained, and the release of its cluster, twice.
func (r *recorder) leave(ctx context.Context) error {
	c, err := r.spec(mended)
	if err != nil {
		return err
	}
	c.Spec.ControlPlane.Replicas = 3
	id := cluster.LifecycleID(mended)
	release := func(ctx context.Context) error { return r.ichor(ctx, codeOK, "export", mended, "--unmanage", "--yes") }
	var plane string
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(ctx context.Context) (err error) {
			plane, err = r.oneOf(ctx, cluster.ControlPlaneGroup)
			return err
		},
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "replace", mended, plane) },
		r.saving("replace-drained", id),
		release,
		r.saving("release", id),
		release,
		r.saving("release-again", id),
	)
}
