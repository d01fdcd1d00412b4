package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// admit records the administrators of the input, and returns the record. The former ones stay for now only if machines are left.
func (r *recovery) admit(ctx workflow.Context, rec cluster.Record) (cluster.Record, error) {
	if r.admins == nil {
		return rec, nil
	}
	machines, err := runbook.ListMachines(ctx, &r.Runbook)
	switch {
	case err != nil:
		return rec, err
	case len(machines) == 0:
		return r.admins.Record(ctx, r.admins.New)
	case len(rec.Pinned.BaseConfig) > 0: // an earlier attempt may have made control planes that refuse the worker
		if _, err := r.admins.Admit(ctx); err != nil {
			return rec, err
		}
	}
	return r.admins.RecordBoth(ctx)
}

// admitOnWorkers reaches those that are left through the new control planes.
func (r *recovery) admitOnWorkers(ctx workflow.Context) (err error) {
	if r.admins != nil && len(r.left.Nodes) > 0 {
		_, err = r.admins.AdmitOnNodes(ctx)
	}
	return err
}
