package runbook

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RecordPool gives a cluster another pool without a change, which would need its etcd. It returns the record.
func RecordPool(ctx workflow.Context, l *Runbook, pool cluster.Source) (cluster.Record, error) {
	rec, err := Call(ctx, &l.Caller, l.Short("record the pool"), A.Records.UpdateRecord, activities.RecordChange{Ref: l.Ref(), Pool: pool})
	if err == nil {
		l.Spec = rec.Spec
	}
	return rec, err
}
