package runbook

import (
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// Limits are the pause, the maintenance windows and the approval that a workflow knows of. Both methods mind only those of binding.
type Limits interface {
	// Hold reports whether one of them forbids a disruption now.
	Hold(ctx workflow.Context, binding plan.DisruptionLimits) (bool, error)
	// Await returns nil when none does.
	Await(ctx workflow.Context, binding plan.DisruptionLimits) error
}

// Disruption is work that cordons, drains or reboots nodes, restarts workloads or deletes machines. Every step of it passes admit, which
// applies the limits that plan.DisruptionRules has for its reason. testsuite/layers fails for a step that does not.
type Disruption struct {
	caller *Caller
	reason plan.DisruptionReason
	limits Limits
	// final says that nothing stops the work any more: a deletion has begun, or another workflow has admitted all of it.
	final bool
	// repeats says that the work is within Run, and interrupted that a limit has refused one of its steps.
	repeats, interrupted bool
	// undrained are the nodes that it has cordoned for their removal, and not drained yet.
	undrained []string
}

// Disruption begins work for a reason. One that a pause, a window or an approval binds needs Under.
func (d *Caller) Disruption(reason plan.DisruptionReason) *Disruption {
	return &Disruption{caller: d, reason: reason}
}

// Continued goes on with work that was admitted as a whole, by another workflow or an earlier attempt. testsuite/layers lists its callers.
func (d *Caller) Continued(reason plan.DisruptionReason) *Disruption {
	return &Disruption{caller: d, reason: reason, final: true}
}

// Under sets the limits that the work asks.
func (x *Disruption) Under(l Limits) *Disruption {
	x.limits = l
	return x
}

// AwaitAdmission waits until the work may begin, for a workflow that prepares it first. Each step is still admitted by itself.
func (x *Disruption) AwaitAdmission(ctx workflow.Context) error {
	binding := x.reason.Limits()
	switch {
	case !binding.Waits():
		return nil
	case x.limits == nil:
		return x.lacksLimits()
	}
	return x.limits.Await(ctx, binding)
}

// Run calls work, whose steps do not wait: one that a limit forbids fails. Run then waits for the next turn and calls work again, since
// pods may have returned to a drained node meanwhile. Only ctx cancels that wait, also if work ignores cancellations.
func (x *Disruption) Run(ctx workflow.Context, work func() error) error {
	x.repeats = true
	defer func() { x.repeats = false }()
	for {
		x.interrupted, x.undrained = false, nil
		if err := work(); err == nil || !x.interrupted {
			return err
		}
		if err := x.AwaitAdmission(ctx); err != nil {
			return err
		}
	}
}

// Admit is for a step that is no activity or signal, such as a child workflow.
func (x *Disruption) Admit(ctx workflow.Context) error { return x.admit(ctx, nil) }

// AdmitDeletion is Admit for the step from which on a deletion cannot be taken back.
func (x *Disruption) AdmitDeletion(ctx workflow.Context) error { return x.admit(ctx, deletion{}) }

// Signal asks a node group to drain and delete machines.
func (x *Disruption) Signal(ctx workflow.Context, workflowID, signal string, message any) error {
	if err := x.admit(ctx, message); err != nil {
		return err
	}
	return workflow.SignalExternalWorkflow(ctx, workflowID, "", signal, message).Get(ctx, nil)
}

// CallDisruptive is Call for a step of a disruption.
func CallDisruptive[In, Out any](
	ctx workflow.Context, x *Disruption, opts workflow.ActivityOptions, activity func(context.Context, In) (Out, error), in In,
) (Out, error) {
	var out Out
	err := x.call(ctx, opts, activity, in, &out)
	return out, err
}

// DoDisruptive is Do for a step of a disruption.
func DoDisruptive[In any](ctx workflow.Context, x *Disruption, opts workflow.ActivityOptions, activity func(context.Context, In) error, in In) error {
	return x.call(ctx, opts, activity, in, nil)
}

func (x *Disruption) call(ctx workflow.Context, opts workflow.ActivityOptions, activity, in, out any) error {
	if err := x.admit(ctx, in); err != nil {
		return err
	}
	if request, ok := in.(temporalact.ReplaceInput); ok { // the group does the rest, within the same limits
		request.Reason, request.Named = x.reason, x.reason.IsByHand() || !x.reason.Limits().LocalVolumes
		in = request
	}
	if err := x.caller.call(ctx, opts, activity, in, out); err != nil {
		return err
	}
	switch in := in.(type) {
	case kubeact.CordonNodeInput:
		if node, ok := out.(*kubeact.CordonNodeResult); ok && node.UID != "" { // it has joined
			x.undrained = append(x.undrained, in.Name)
		}
	case kubeact.DrainNodeInput:
		x.undrained = slices.DeleteFunc(x.undrained, func(name string) bool { return name == in.Name })
	}
	return nil
}

// deletion stands for a step without an input that deletes machines.
type deletion struct{}

// admit lets a step with this input pass when the limits of the reason allow it. A window that closes does not keep a drained node, but a
// pause does.
func (x *Disruption) admit(ctx workflow.Context, step any) error {
	if x.final {
		return nil
	}
	binding, deletes := x.reason.Limits(), deletesMachines(step)
	switch {
	case binding.LocalVolumes && ignoresVolumes(step):
		return Fail(fault.Internal, "a disruption for the reason %q has to check for local volumes", x.reason)
	case binding.Budgets && deletes && len(x.undrained) > 0:
		return Fail(fault.Internal, "a disruption for the reason %q has to drain %s first", x.reason, x.undrained[0])
	case deletes:
		binding.Window = false
	}
	if binding.Waits() {
		if err := x.pass(ctx, binding); err != nil {
			return err
		}
	}
	x.final = deletes
	return nil
}

// pass waits while limits hold, or interrupts Run.
func (x *Disruption) pass(ctx workflow.Context, binding plan.DisruptionLimits) error {
	if x.limits == nil {
		return x.lacksLimits()
	}
	switch held, err := x.limits.Hold(ctx, binding); {
	case err != nil || !held:
		return err
	case x.repeats:
		x.interrupted = true
		return Fail(fault.Conflict, "it waits for its next turn")
	}
	return x.limits.Await(ctx, binding)
}

func (x *Disruption) lacksLimits() error {
	return Fail(fault.Internal, "a disruption for the reason %q does not know its limits", x.reason)
}

// deletesMachines reports whether machines are lost with a step. A control plane cannot return to etcd.
func deletesMachines(step any) bool {
	switch step.(type) {
	case deletion, api.EndGroup, cloudact.DeleteMachineInput, cloudact.DeleteMachinesInput, etcdact.RemoveEtcdMemberInput, temporalact.LeaveInput:
		return true
	}
	return false
}

// ignoresVolumes reports whether a step prepares the deletion of a machine without a check for local volumes.
func ignoresVolumes(step any) bool {
	switch in := step.(type) {
	case kubeact.CordonNodeInput:
		return in.Volumes == nil
	case kubeact.DrainNodeInput:
		return in.Volumes == nil
	}
	return false
}

// RebootTimeout is enough to send a reboot, and to see that it has begun.
const RebootTimeout = 2 * time.Minute
