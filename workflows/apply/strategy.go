package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// overrideOf returns what an input says about the strategy. That of a command or of an earlier run is merged already, and leaves out
// what is false or empty. Call it before the run sets its search attributes.
func overrideOf(ctx workflow.Context, in *api.UpgradeInput) plan.StrategyOverride {
	continued := in.State != nil && workflow.GetInfo(ctx).ContinuedExecutionRunID != "" // a copied input has a state, too
	if !in.ReplaceStrategy && (continued || startedByCommand(ctx) || !runbook.Since(ctx, runbook.Release1)) {
		return plan.Complete(in.Strategy)
	}
	return in.Override(in.Strategy)
}

// startedByCommand reports whether the run has begun with the search attributes that ichor sets. The Temporal UI copies the latest ones of a
// run, which has another phase once it has finished.
func startedByCommand(ctx workflow.Context) bool {
	attributes := workflow.GetTypedSearchAttributes(ctx)
	kind, _ := attributes.GetKeyword(api.AttrKind)
	phase, _ := attributes.GetKeyword(api.AttrPhase)
	return kind == "plan" || kind != "" && (phase == string(cluster.PhaseUpgrading) || phase == string(cluster.PhaseCreating))
}
