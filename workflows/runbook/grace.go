package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"
)

// CancelGrace is how long a cancelled run waits for one thing that it would rather finish. A node reboots within this time.
const CancelGrace = 5 * time.Minute

// WithGrace runs a wait that is meant to outlast the cancellation of its workflow, and cancels it CancelGrace later.
func (d *Caller) WithGrace(ctx workflow.Context, wait func(workflow.Context) error) error {
	if d.Cancelled == nil {
		return wait(ctx)
	}
	ctx, stop := workflow.WithCancel(ctx)
	defer stop()
	workflow.GoNamed(ctx, "grace", func(ctx workflow.Context) {
		if workflow.Await(ctx, d.Cancelled) != nil || ctx.Err() != nil {
			return
		}
		if Sleep(ctx, CancelGrace, "give up waiting, since the run is cancelled") == nil {
			stop()
		}
	})
	return wait(ctx)
}
