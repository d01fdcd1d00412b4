package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// overrideOf returns what an input says about the strategy, whoever has sent it. Only that of the run before is merged already, and may
// leave out what is false or empty.
func overrideOf(ctx workflow.Context, in *api.UpgradeInput) upgradeplan.StrategyOverride {
	continued := in.State != nil && workflow.GetInfo(ctx).ContinuedExecutionRunID != "" // a copied input has a state, too
	if !in.ReplaceStrategy && continued {
		return upgradeplan.Complete(in.Strategy)
	}
	return in.Override(in.Strategy)
}
