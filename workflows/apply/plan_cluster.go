package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/workflows/api"
)

// PlanCluster plans an upgrade as RollingUpgrade does with planOnly. It needs no lock, so it also answers
// while the cluster is being changed, and several may run at the same time.
func PlanCluster(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
	if err := checkUpgrade(in); err != nil {
		return api.UpgradeResult{}, err
	}
	in.PlanOnly, in.State = true, nil
	c := newChange(ctx, &in, nil)
	c.Book.ReadsOnly = true
	all := order(nil, c)
	if err := c.begin(ctx, api.TypePlanCluster, all); err != nil {
		return api.UpgradeResult{}, err
	}
	return c.reporter.finish(ctx, c.planner.verdict(all.run(ctx, c.Book, planning)))
}

// failsIfRefused reports whether a plan with refusals fails, so that a pipeline stops. Commands read the whole result
// instead, and set the exit code themselves. They start their runs with a kind, so ask before the run sets its own.
func failsIfRefused(ctx workflow.Context) bool {
	return !workflow.GetTypedSearchAttributes(ctx).ContainsKey(api.AttrKind)
}

// verdict returns the error of a run, or else that of a plan whose refusals are all collected.
func (p *planner) verdict(err error) error {
	if n := len(p.PlanProgress.Plan.Refusals); err == nil && p.PlanOnly && p.failsIfRefused && n > 0 {
		return p.refuse(phrase.Count(n, "problem") + ", nothing was changed: ")
	}
	return err
}
