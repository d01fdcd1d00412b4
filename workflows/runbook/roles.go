package runbook

import (
	"context"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/roles"
)

// CallRoles calls an activity of A.Roles for the cluster of a runbook. Older runs have specs without cluster.IAM, so it needs no version gate.
func CallRoles(ctx workflow.Context, l *Runbook, what string, activity func(context.Context, roles.Input) (roles.Result, error)) (roles.Result, error) {
	opts := l.Refusable(what, l.Timing().Joined)
	opts.WaitForCancellation = true // a rollback begins after the activity has ended
	out, err := Call(ctx, &l.Caller, opts, activity, roles.Input{Ref: l.Ref()})
	return out, Failed(what, err)
}
