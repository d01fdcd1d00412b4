package server

import (
	"context"
	"path"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// checkLoss refuses an operator's request that can destroy data, by its fields or by the state of its cluster. Routes that always can
// need the role in their rows. request is a pointer.
func (g *guard) checkLoss(ctx context.Context, rt route, request any, on target) error {
	need := func(a access.Action, why string) error {
		return fault.Wrap(fault.Unauthorized, why, g.rights.Check(a, on.Cluster))
	}
	switch r, scales := request.(*ops.ScaleRequest); {
	case rt.needs == access.Cancel && rollsBack(on.record):
		return need(access.Delete, "canceling a creation deletes the cluster")
	case !scales:
	case r.Force || r.Delete != nil:
		return need(access.DeleteNodes, "--force and --delete can destroy data")
	case r.To != nil && on.record.DrainOf(path.Base(r.Group)).DeleteLocalVolumes:
		if err := need(access.DeleteNodes, "a smaller size deletes local volumes in this group; --by only adds machines"); err != nil && !g.keepsNodes(ctx, r) {
			return err
		}
	}
	return nil
}

// rollsBack reports whether a cluster is deleted if its operation is canceled. A creation that is continued may have had workloads for days.
func rollsBack(rec cluster.Record) bool {
	creating := rec.Phase == cluster.PhaseCreating || rec.Phase == cluster.PhaseFailed
	return creating && rec.Recovery == nil && !rec.IsImported() && rec.Spec.OnFailure != cluster.OnFailureKeep
}

// keepsNodes reports whether a new size is known to be no smaller than the group's, to which it binds the request.
func (g *guard) keepsNodes(ctx context.Context, r *ops.ScaleRequest) bool {
	if r.Seen.Target == nil {
		v, err := ops.GetGroup.Call(ctx, g.direct, ops.GroupQuery{Group: r.Group})
		if err != nil {
			return false
		}
		r.Seen.Target = &v.Target
	}
	return *r.To >= *r.Seen.Target
}
