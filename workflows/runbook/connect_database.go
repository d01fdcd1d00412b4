package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/datastore"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// ConnectRestored gives the new control planes of a restore or recovery the recorded settings of kine. Those that an earlier run has created
// may have another password or host.
func ConnectRestored(ctx workflow.Context, l *Runbook, nodes []wire.UpgradeTarget) error {
	if !l.Spec.HasDatabase() {
		return nil
	}
	for _, t := range nodes {
		err := DoDisruptive(ctx, l.Disruption(plan.ForRestore), l.Short("connect "+t.Node.Name+" to the database"), A.Datastore.RestartKine,
			datastore.KineInput{Ref: l.Ref(), Node: t.Node})
		if err != nil {
			return err
		}
	}
	return nil
}
