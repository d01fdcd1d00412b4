package runbook

import (
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// CheckID refuses a workflow whose id is not the one that its input implies: the id is the lock. It
// only reads who holds the lock, for the message.
func CheckID(ctx workflow.Context, want, kind string) error {
	got := workflow.GetInfo(ctx).WorkflowExecution.ID
	if got == want {
		return nil
	}
	d := &Caller{}
	opts := d.Short("find who holds " + want)
	opts.RetryPolicy = &temporal.RetryPolicy{MaximumAttempts: 2}
	holder, err := Call(ctx, d, opts, A.Locks.FindHolder, temporalact.FindHolderInput{WorkflowID: want})
	held := "Nothing was changed."
	if err == nil && holder.RunID != "" {
		held = "Nothing was changed; run " + holder.RunID + " (" + holder.Type + ") holds that lock."
	}
	return Fail(fault.Invalid,
		"this %s must run under the workflow id %q, which is its lock, not %q. %s Start it with: %s",
		kind, want, got, held, remedy.StartUnderLock(TemporalOf(ctx), kind, api.TaskQueue, want))
}
