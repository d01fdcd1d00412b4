package upgrade

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// unusedTalos returns the recorded version of Talos if it may give way to that of a stage: the upgrade asks for this older one,
// and no node runs a newer. It reads the nodes again, since some may have joined during an approval or a pause.
func (c *Cluster) unusedTalos(ctx workflow.Context, stage string) (string, error) {
	recorded, wanted := c.Resolved.Record.Pinned.TalosVersion, c.Resolved.Pinned.TalosVersion
	// Control planes that this run has added have the recorded version.
	if stage != wanted || !plan.Newer(recorded, wanted) || len(c.NewControlPlanes) > 0 {
		return "", nil
	}
	nodes := c.Observed
	err := c.Book.AskGroups(ctx, c.ReportingGroups())
	if err == nil {
		nodes, err = c.Observe(ctx, nil)
	}
	if err != nil {
		return "", err
	}
	if !upgradeplan.NoneRunsNewer(nodes, wanted) {
		return "", nil
	}
	return recorded, nil
}
