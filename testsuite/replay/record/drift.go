package main

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const drifted = "drifted"

// drift records how a cluster is compared with its record after a range of administrators was removed in the cloud, and how
// ApplyCluster admits it again.
func (r *recorder) drift(ctx context.Context) error {
	c, err := r.spec(drifted)
	if err != nil {
		return err
	}
	const admins = "127.0.0.8/32"
	none := 0
	c.Spec.Network.AdminCIDRs = []string{"127.0.0.1/32", admins}
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	c.Spec.NodeGroups[0].Min, c.Spec.NodeGroups[0].Count = 0, &none
	return all(ctx,
		r.applying(codeOK, c),
		func(ctx context.Context) error { return r.CloseAPI(ctx, r.home, admins) },
		func(ctx context.Context) error { return r.ichor(ctx, codeFailed, "status", drifted, "--drift") },
		func(ctx context.Context) error { return r.keepLatest(ctx, "drift", api.TypeCheckDrift) },
		r.applying(codeOK, c),
		r.saving("drift-corrected", cluster.LifecycleID(drifted)),
		r.deleting(drifted),
	)
}
