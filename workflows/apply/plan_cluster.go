package apply

import (
	"go.temporal.io/sdk/workflow"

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
	c.book.ReadsOnly = true
	all := order(nil, c)
	if err := c.begin(ctx, api.TypePlanCluster, all); err != nil {
		return api.UpgradeResult{}, err
	}
	return c.reporter.finish(ctx, all.run(ctx, c.book, planning))
}
