package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// quietAttempts is how often a Refusable call fails before people are told: for about two minutes with the default backoff.
const quietAttempts = 10

// Refusable is Waiting for calls that the cluster may refuse for good with an error that could also pass: a kind that is not served,
// a namespace that is missing or terminating, a webhook or a registry that does not answer. After some attempts the workflow is
// blocked with the cause, and goes on trying for the time total.
func (d *Caller) Refusable(summary string, total time.Duration) workflow.ActivityOptions {
	opts := d.Waiting(summary, total)
	opts.RetryPolicy.MaximumAttempts = quietAttempts
	return opts
}

// keepsFailing reports whether a Refusable call has used up its quiet attempts.
func keepsFailing(ctx workflow.Context, opts workflow.ActivityOptions, err error) bool {
	kind := KindOf(err)
	return opts.RetryPolicy != nil && opts.RetryPolicy.MaximumAttempts == quietAttempts && (kind.Retryable() || kind == fault.Ambiguous) &&
		ctx.Err() == nil
}

// BlockedWhile shows the workflow as blocked while f tries again. That needs no resume: the cause may pass by itself.
func (d *Caller) BlockedWhile(ctx workflow.Context, why string, f func() error) error {
	d.Blocked = why + " — Ichor keeps trying; remove the cause, or cancel and apply another file"
	d.refused++
	d.refresh(ctx)
	err := f()
	if d.refused--; d.refused == 0 { // otherwise another call is blocked, too
		d.Blocked = ""
		d.refresh(ctx)
	}
	return err
}
