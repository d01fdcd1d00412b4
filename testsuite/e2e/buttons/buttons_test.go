//go:build systems

package buttons

import (
	"slices"

	historypb "go.temporal.io/api/history/v1"

	"github.com/ichor-project/ichor/workflows/api"
)

// button is what the test does to a run that is held in the middle, and to one that has ended, with the checks of its direct effect.
type button struct {
	name           string
	running, ended func(*trial, run)
}

var (
	cancel      = button{"cancel", (*trial).cancelHeld, func(x *trial, r run) { x.wantNoEffect(r, x.cancel) }}
	terminate   = button{"terminate", func(x *trial, r run) { x.must(x.terminate(r)) }, func(x *trial, r run) { x.wantNoEffect(r, x.terminate) }}
	resetFirst  = alike("reset to the first task", func(x *trial, r run) { x.resetTo(r, x.firstTask(r)) })
	resetLater  = alike("reset to a later task", func(x *trial, r run) { x.resetTo(r, x.laterTask(r)) })
	erase       = button{"delete", func(x *trial, r run) { x.erase(r) }, (*trial).eraseEnded}
	startLike   = button{"like this one", refused(api.TaskQueue), (*trial).again}
	startAstray = button{"wrong task queue", refused(wrongQueue), (*trial).astray}
)

func alike(name string, press func(*trial, run)) button { return button{name, press, press} }

func nothing(*trial, run) {}

// cancelHeld cancels a run, and waits until the workflow that is held knows that.
func (x *trial) cancelHeld(r run) {
	x.T.Helper()
	held := x.latest(x.gate.holds())
	x.must(x.cancel(r))
	x.until("the cancellation has arrived", func() bool {
		requested := false
		return slices.ContainsFunc(x.history(held), func(e *historypb.HistoryEvent) bool {
			requested = requested || e.GetWorkflowExecutionCancelRequestedEventAttributes() != nil
			return requested && e.GetWorkflowTaskCompletedEventAttributes() != nil
		})
	})
}

// wantNoEffect requires that a request leaves an ended run as it is.
func (x *trial) wantNoEffect(r run, request func(run) error) {
	x.T.Helper()
	before := x.describe(r.id, r.runID)
	if err := request(r); !notFound(err) {
		x.must(err)
	}
	if now := x.describe(r.id, r.runID); now.GetStatus() != before.GetStatus() || now.GetHistoryLength() != before.GetHistoryLength() {
		x.T.Errorf("the run was %v, and is %v", before, now)
	}
}

// resetTo resets a run. A group of the record goes on; every other run fails.
func (x *trial) resetTo(r run, task int64) {
	x.T.Helper()
	next := x.reset(r, task)
	x.gate.open()
	if x.kind == api.TypeScaleNodeGroup {
		x.awaitEnd(next) // it continues as new
		x.wantGroup(next)
	} else {
		x.wantConflict(next)
	}
}

// wantGroup requires that a new run of a group works if the cluster has that group, and fails if not.
func (x *trial) wantGroup(r run) {
	x.T.Helper()
	if x.refusedAgain {
		x.until("the group has ended", func() bool { return !x.runs(r.id, "") })
		x.wantFailure(x.latest(r.id))
		return
	}
	x.eventually("the group has its machines", x.steady)
	if !x.runs(r.id, "") {
		x.T.Fatalf("the group has ended: %v", x.RunError(r.id, ""))
	}
}

// eraseEnded deletes a run, and the later one that other buttons have made of it.
func (x *trial) eraseEnded(r run) {
	x.T.Helper()
	if last := x.latest(r.id); last != r && !x.runs(last.id, last.runID) {
		x.erase(last)
	}
	x.erase(r)
}

// refused requires that Temporal starts no second run beside one that runs.
func refused(queue string) func(*trial, run) {
	return func(x *trial, r run) {
		if second, ok := x.startLike(r, queue); ok {
			x.T.Fatalf("%v was started beside %v", second, r)
		}
	}
}

// again starts an ended workflow with its old input.
func (x *trial) again(r run) {
	x.T.Helper()
	next := x.startAfter(r, api.TaskQueue)
	switch {
	case x.kind == api.TypeScaleNodeGroup:
		x.wantGroup(next)
	case x.refusedAgain:
		x.wantFailure(next)
	default:
		x.awaitEnd(next)
		x.must(x.RunError(next.id, next.runID))
	}
}

// astray starts an ended workflow on a task queue without a worker. ichor status must name that, and its advice end the run.
func (x *trial) astray(r run) {
	x.T.Helper()
	stray := x.startAfter(r, wrongQueue)
	if x.global { // no other workflow needs its id
		x.running(nothing, true)
		x.ended = r
		x.must(x.terminate(stray))
		return
	}
	if x.kind == api.TypeHoldImage { // it matters once an operation needs the image
		x.begin("ichor", "delete", name)
	}
	x.endAstray(stray)
}

func (w *world) endAstray(stray run) {
	w.T.Helper()
	w.wantSuccess(w.begin(w.advice(w.wantNamed("a run waits on a wrong task queue", wrongQueue), nil)...))
	if w.runs(stray.id, stray.runID) {
		w.T.Fatal("the advice has not ended the run")
	}
}

// startAfter starts a workflow like an ended one, once its id is free.
func (w *world) startAfter(r run, queue string) (next run) {
	w.T.Helper()
	w.until(r.id+" is free", func() (ok bool) {
		next, ok = w.startLike(r, queue)
		return ok
	})
	return next
}
