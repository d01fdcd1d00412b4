package watch

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// databaseProbe asks the database of kine, or its replica, without the control planes.
type databaseProbe struct{ databases *activities.DatabaseClients }

func (p databaseProbe) ask(ctx context.Context, rec cluster.Record, k activities.KineSettings, known live.DatabaseHealth) live.DatabaseHealth {
	var out live.DatabaseHealth
	if rec.Spec.HasReplica() {
		out = p.askReplica(ctx, k, known)
	} else {
		out = p.askDatabase(ctx, k.Database, rec.Ref, known.Risks)
	}
	out.Risks = plan.OpenRisks(out.Risks, rec.Spec.Kine)
	return out
}

// askDatabase waits for a read and for a write as long as for the Kubernetes API, since an attempt asks all twice. The known risks
// stay until it answers.
func (p databaseProbe) askDatabase(ctx context.Context, db secrets.Database, ref cluster.Ref, known []live.DatabaseRisk) live.DatabaseHealth {
	reading, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	out := live.DatabaseHealth{Address: db.Address(), CAExpires: db.CAExpiring(time.Now()), Risks: known}
	has, err := p.databases.Inspect(reading, db)
	foreign := err == nil && (has.Owner.UID != ref.UID || !has.Objects || has.Emptied)
	if err == nil {
		out.Risks, err = has.Risks, plan.RefuseDatabase(has, ref, plan.HoldsCluster)
	}
	if !foreign {
		out.WentBack = has.WentBack
	}
	if err == nil && !foreign {
		writing, cancel := attempt.Within(ctx, attempt.NodeTimeout)
		defer cancel()
		err = p.databases.Probe(writing, db)
	}
	if err == nil {
		return out
	}
	if out.Fault = activities.DatabaseFaultOf(err); foreign {
		out.Fault = live.DatabaseUnusable
	}
	out.Error = strings.TrimPrefix(fault.MessageOf(err), cluster.KineURLField+": ")
	return out
}

// askReplica is askDatabase for a database on the control plane.
func (p databaseProbe) askReplica(ctx context.Context, k activities.KineSettings, was live.DatabaseHealth) live.DatabaseHealth {
	known, risks := was.Replica, was.Risks
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	var has cluster.ReplicaState
	r, err := p.databases.ReplicaOf(k, nil)
	if err == nil {
		has, err = r.State(ctx)
	}
	if err == nil {
		if found, err := r.Risks(ctx, k.Generation); err == nil {
			risks = found
		}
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
	return live.DatabaseHealth{Address: has.Address, Replica: health, WentBack: has.Restored, CAExpires: k.Database.CAExpiring(now), Risks: risks}
}
