package activities

import (
	"context"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// RefuseRisks fails for a database or bucket that a cluster is about to begin with, if it can lose writes and the spec does not accept that.
func (d *DatabaseClients) RefuseRisks(ctx context.Context, spec cluster.Spec, k KineSettings) error {
	k.Generation = 0
	open, err := d.openRisks(ctx, spec, k)
	if err != nil {
		return err
	}
	return plan.RefuseRisks(k.Database.Address(), open)
}

// riskWarnings is RefuseRisks for a cluster that uses it already, and goes on.
func (d *DatabaseClients) riskWarnings(ctx context.Context, spec cluster.Spec, k KineSettings) (out []plan.Refusal, _ error) {
	open, err := d.openRisks(ctx, spec, k)
	for _, r := range open {
		what, means, do := plan.DescribeRisk(k.Database.Address(), r)
		out = append(out, plan.Refusal{Field: cluster.KineURLField, Reason: what + ". " + means + " To end that, " + string(do)})
	}
	return out, err
}

func (d *DatabaseClients) openRisks(ctx context.Context, spec cluster.Spec, k KineSettings) ([]live.DatabaseRisk, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if !spec.HasReplica() {
		has, err := d.Inspect(ctx, k.Database)
		return plan.OpenRisks(has.Risks, spec.Kine), err
	}
	r, err := d.ReplicaOf(k, nil)
	if err != nil {
		return nil, err
	}
	found, err := r.Risks(ctx, k.Generation)
	return plan.OpenRisks(found, spec.Kine), err
}
