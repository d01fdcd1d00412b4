// Package disaster has the steps that a restore and a recovery share: they admit new administrators, correct patches and the pool, and bring
// the worker nodes back that are left. A change uses those for administrators, too.
package disaster

import (
	"fmt"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// RecordPool gives a cluster another pool without a change, which would need its etcd. It returns the record.
func RecordPool(ctx workflow.Context, l *runbook.Runbook, pool cluster.Source) (cluster.Record, error) {
	rec, err := runbook.Call(ctx, &l.Caller, l.Short("record the pool"), runbook.A.Records.UpdateRecord, activities.RecordChange{Ref: l.Ref(), Pool: pool})
	if err == nil {
		l.Spec = rec.Spec
	}
	return rec, err
}

// UnfinishedText tells of a change that a restore or a recovery leaves unfinished. It follows a sentence. Both apply the addons, and
// report those that fail.
func UnfinishedText(rec cluster.Record) string {
	rec.Pending = plan.Except(rec.Pending, cluster.WorkOn(cluster.WorkAddon, plan.PendingAddons(rec)...))
	left := outdated.UnfinishedChange(rec)
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf(". A change is not finished (%s); %s", strings.Join(left, "; "), upgradeplan.ContinueChange(rec))
}
