package versionact

import (
	"context"
	"reflect"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// isMerged reports whether the strategy of a change is one that an older CLI has merged. That leaves out the fields which a person has
// turned off, so a second merge would turn them on again.
func (v *Versions) isMerged(ctx context.Context, rec cluster.Record, in ResolveUpgradeInput) (bool, error) {
	spec := rec.Spec
	if in.Change.Spec != nil {
		spec = *in.Change.Spec
	}
	if v.StartedByCLI == nil || len(in.Cleared) > 0 || reflect.DeepEqual(in.strategy(spec, rec), upgradeplan.Complete(in.Strategy).Over(spec, rec)) {
		return false, nil
	}
	run := activity.GetInfo(ctx).WorkflowExecution
	return v.StartedByCLI(ctx, run.ID, run.RunID)
}
