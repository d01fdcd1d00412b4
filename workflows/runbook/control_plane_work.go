package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// WaitWorking waits until a new control plane does its work: its API server commits a write, and the controller manager and the
// scheduler have leaders.
func (c ControlPlanes) WaitWorking(ctx workflow.Context, m api.MemberStatus) error {
	return c.waitWorking(ctx, m, c.Timing().Joined)
}

// workingWithin limits the wait of NotWorking. An election and the trial of its winner take about a minute.
const workingWithin = 3 * time.Minute

// NotWorking is WaitWorking for all members after a restore, and returns a sentence about what is missing; empty if nothing is. That fails no
// restore, since only a cluster that is back can get a corrected spec.
func (c ControlPlanes) NotWorking(ctx workflow.Context) string {
	c.BlocksOnRefusal = false
	for _, m := range c.Members() {
		if err := c.waitWorking(ctx, m, min(workingWithin, c.Timing().Joined)); err != nil && ctx.Err() == nil {
			return ". The control planes do not work yet: " + MessageOf(err)
		}
	}
	return ""
}

func (c ControlPlanes) waitWorking(ctx workflow.Context, m api.MemberStatus, limit time.Duration) error {
	return Do(ctx, &c.Caller, c.Waiting("control plane "+m.Name, limit), A.Kube.WaitGates,
		kubeact.GatesInput{Ref: c.Ref(), Node: m.Name, Target: TargetOf(m)})
}

// HandOverLeases returns when the cluster is known to have a controller manager and a scheduler without one of its control planes.
// Errors: NotYet if the others do not keep their leases.
func (x *Disruption) HandOverLeases(ctx workflow.Context, in kubeact.HandOverInput) error {
	opts := x.caller.Waiting("hand over the leases of "+in.Leaving, x.caller.Timing().Joined)
	out, err := CallDisruptive(ctx, x, opts, A.Kube.HandOverLeases, in)
	if err == nil && out.Failure != "" {
		err = Fail(fault.NotYet, "%s", out.Failure)
	}
	return err
}
