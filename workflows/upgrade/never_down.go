package upgrade

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// changeNeverDown is the version marker of upgrades that mind nodes and records with other versions than their stages have.
const changeNeverDown = "versions-never-down"

func neverDown(ctx workflow.Context) bool {
	return workflow.GetVersion(ctx, changeNeverDown, workflow.DefaultVersion, 1) >= 1
}

// recordAhead records the versions that control planes have got without the record knowing it, by hand or from an older
// release, before another control plane is created.
func (u *upgrade) recordAhead(ctx workflow.Context) error {
	rec := u.resolved.Record
	known := plan.Ahead(rec, cluster.Components{})
	rec.Ahead = known
	for _, n := range u.observed {
		rec.Ahead = plan.Ahead(rec, n.Components())
	}
	if rec.Ahead == known || !neverDown(ctx) {
		return nil
	}
	_, err := runbook.Call(ctx, &u.Caller, u.Short("record the versions of control planes"), runbook.ARecords.UpdateRecord,
		activities.RecordChange{Ref: u.Ref(), Ahead: rec.Ahead})
	if err == nil {
		u.resolved.Record.Ahead = rec.Ahead
	}
	return err
}

// unusedTalos returns the recorded version of Talos if it may give way to that of a stage: the upgrade asks for this older one,
// and no node runs a newer.
func (u *upgrade) unusedTalos(stage string) string {
	recorded, wanted := u.resolved.Record.Pinned.TalosVersion, u.resolved.Pinned.TalosVersion
	// Control planes that this run has added have the recorded version.
	if stage != wanted || !plan.Newer(recorded, wanted) || !plan.NoneRunsNewer(u.observed, wanted) || len(u.newControlPlanes) > 0 {
		return ""
	}
	return recorded
}
