package watch

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// askReplica is askDatabase for a database on the control plane.
func (w *Watch) askReplica(ctx context.Context, k activities.KineSettings, known cluster.ReplicaHealth) cluster.DatabaseHealth {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	var has cluster.ReplicaState
	r, err := w.Databases.ReplicaOf(k, nil)
	if err == nil {
		has, err = r.State(ctx)
	}
	now, health := time.Now().UTC(), cluster.ReplicaHealth{Generation: k.Generation}
	switch {
	case err != nil:
		health.Fault, health.Error, health.Since = cluster.ReplicaUnreadable, err.Error(), cmp.Or(known.Since, now)
	case has.Closed:
		health.Fault = cluster.ReplicaClosed
	case has.IsBehind(now):
		health.Fault, health.Error, health.Since = cluster.ReplicaBehind, plan.LastWrite(has), cmp.Or(has.Written, known.Since, now)
	}
	return cluster.DatabaseHealth{Address: has.Address, Replica: health, WentBack: has.Restored, CAExpires: k.Database.CAExpiring(now)}
}
