package runbook

import (
	"fmt"
	"reflect"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// changeReset begins the change id of the marker that ends a run after a reset. Histories hold it, so it never changes.
const changeReset = "end-after-reset-"

// comesFromReset reports whether a reset has made this run. That is true also while the events from before the reset are
// replayed, so no command may depend on it alone.
func comesFromReset(ctx workflow.Context) bool {
	info := workflow.GetInfo(ctx)
	return info.OriginalRunID != "" && info.OriginalRunID != info.WorkflowExecution.RunID
}

// afterReset reports whether this is the first workflow task after a reset. The SDK keeps its answer for a marker, so each task
// asks for another one.
func afterReset(ctx workflow.Context) bool {
	return comesFromReset(ctx) &&
		workflow.GetVersion(ctx, fmt.Sprint(changeReset, workflow.GetInfo(ctx).GetCurrentHistoryLength()), workflow.DefaultVersion, 1) >= 1
}

// unlessReset runs f and reports true, or returns false in the first workflow task after a reset. What f knows then is out of
// date. The caller must end the run without yielding: Temporal does not carry out the commands of a run's last task, and the
// worker refuses the activities that the reset has scheduled again.
func unlessReset(ctx workflow.Context, f func(workflow.Context), beside func(workflow.Context)) bool {
	done, reset := false, false
	detached, _ := workflow.NewDisconnectedContext(ctx) // it ends with the run
	workflow.GoNamed(ctx, workflow.GetInfo(ctx).WorkflowType.Name, func(ctx workflow.Context) {
		f(ctx)
		done = true
	})
	workflow.GoNamed(detached, "unknown signals", beside)
	_ = workflow.Await(detached, func() bool { reset = afterReset(ctx); return reset || done }) // it is never cancelled
	return !reset
}

// endOfReset is the error with which a run ends that comes from a reset.
func endOfReset(ctx workflow.Context) error {
	info := workflow.GetInfo(ctx)
	advice := Advise("start it again if it is needed")
	if name := clusterOf(info.WorkflowExecution.ID); name != "" {
		advice = Advise("see what is left to do with: %s", remedy.Status(name))
	}
	return Fail(fault.Conflict, "this run of %s comes from a reset, so its history is out of date; it has changed nothing since. "+
		"A reset terminates the run that is open under the same id; %s", info.WorkflowType.Name, advice)
}

// StartedByHand reports whether a client has started this run, whose input may thus be a copy of an old one.
func StartedByHand(ctx workflow.Context) bool {
	return InboxOf(ctx).byClient
}

// RefuseByHand fails a workflow that is one step of another, unless that one has started it.
func RefuseByHand(ctx workflow.Context, instead string, args ...any) error {
	if !StartedByHand(ctx) {
		return nil
	}
	return Fail(fault.Invalid, "%s is started only by other workflows, which give it an up-to-date input; nothing was changed. %s",
		workflow.GetInfo(ctx).WorkflowType.Name, Advise(instead, args...))
}

// dropState takes the state of an earlier run out of an input that was copied from a run which continued it. What is left is the request.
//
//workflowcheck:ignore The checker cannot see that reflection only clears a field.
func dropState[In any](ctx workflow.Context, in *In) {
	if v := reflect.ValueOf(in).Elem(); v.Kind() == reflect.Struct {
		if state := v.FieldByName("State"); state.IsValid() && !state.IsZero() && StartedByHand(ctx) {
			state.SetZero()
		}
	}
}
