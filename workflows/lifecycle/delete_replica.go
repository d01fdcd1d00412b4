package lifecycle

import (
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/datastore"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// closeReplica lets the control plane upload its last writes, for a recovery. A bucket that is gone must not keep a cluster from being deleted.
func (d *deletion) closeReplica(ctx workflow.Context) error {
	blocks := d.BlocksOnRefusal
	d.BlocksOnRefusal = false
	has, err := datastore.CloseReplica(ctx, d.Runbook, plan.ForDeletion, backup.GenerationInput{Ref: d.Ref(), From: d.record.Replica.Generation})
	d.BlocksOnRefusal = blocks
	if err != nil {
		d.result.KeptReplica = &api.KeptReplica{Problem: runbook.MessageOf(err)}
		return ctx.Err()
	}
	d.result.KeptReplica = &api.KeptReplica{Address: has.Address[:strings.LastIndex(has.Address, "/")]}
	if !has.Final {
		d.result.KeptReplica.Problem = plan.LastWrite(has)
	}
	return nil
}
