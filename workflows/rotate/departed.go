package rotate

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodePatience is how long the change of a node takes before its group and the cloud are asked whether it has left.
const nodePatience = 2 * time.Minute

// unlessLeft runs the change of a node, and ends it with success when the node has left, also while it waits for an operator.
func (r *rotation) unlessLeft(ctx workflow.Context, t wire.UpgradeTarget, change func(workflow.Context) error) error {
	d := runbook.Departure{Caller: &r.Caller, Ref: r.Ref(), Nodes: []wire.UpgradeTarget{t}, Patience: nodePatience}
	d.OnlyGone = r.pauses.holds // a node in its drain has not failed to answer while a pause holds its change
	left, err := d.Watch(ctx, change)
	if left && r.Blocked != "" {
		r.Blocked = ""
		r.Retried++ // other nodes that are blocked try again, and say so if they still are
		r.Details(ctx)
	}
	return err
}
