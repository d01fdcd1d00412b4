package runbook

import (
	"slices"
	"strconv"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// Waits knows the activities and children that a run waits for, and the causes that they have signalled. A cause lasts no longer than its call.
type Waits struct {
	// OnCause is called when a cause comes, changes or goes. It must not yield.
	OnCause func(workflow.Context)
	pending []*pendingCall
	calls   int
	page    Page
	// block is why a child workflow waits for an operator.
	block api.Observation
}

// pendingCall has the ID, the summary and the start of a call, and its cause if that has an observation.
type pendingCall struct{ call, cause api.Wait }

type waitsKey struct{}

// WaitsOf returns the waits of a workflow. One that runs without Receiving gets new ones.
func WaitsOf(ctx workflow.Context) *Waits {
	if w, ok := ctx.Value(waitsKey{}).(*Waits); ok {
		return w
	}
	return &Waits{}
}

// InBackground returns a context whose calls are nothing that the run waits for, such as a watch.
func InBackground(ctx workflow.Context) workflow.Context {
	return workflow.WithValue(ctx, backgroundKey{}, true)
}

type backgroundKey struct{}

// listen takes the causes.
func (w *Waits) listen(ctx workflow.Context) {
	OnSignal(ctx, api.SignalWait, func(ctx workflow.Context, got api.Wait) {
		i := slices.IndexFunc(w.pending, func(p *pendingCall) bool { return p.call.ID == got.ID })
		if i < 0 {
			return // it has ended
		}
		p := w.pending[i]
		if got.Observation = got.Clipped(); got.What == "" {
			got.What, got.Since, got.Seen = p.call.What, p.call.Since, workflow.Now(ctx)
		}
		p.cause = got
		w.changed(ctx, true)
	})
}

func (w *Waits) changed(ctx workflow.Context, cause bool) {
	if cause && w.OnCause != nil {
		w.OnCause(ctx)
	}
	w.draw(ctx)
}

// Waiting runs f, which waits for the activity or the child workflow with an ID.
func Waiting(ctx workflow.Context, id, summary string, f func() error) error {
	w, p := WaitsOf(ctx), &pendingCall{call: api.Wait{ID: id, What: summary, Since: workflow.Now(ctx)}}
	w.pending = append(w.pending, p)
	w.draw(ctx)
	err := f()
	w.pending = slices.DeleteFunc(w.pending, func(o *pendingCall) bool { return o == p })
	w.changed(ctx, p.cause.ID != "")
	return err
}

// execute runs an activity. One that sends heartbeats gets an ID by which it names itself in SignalWait.
func execute(ctx workflow.Context, opts workflow.ActivityOptions, activity, in, out any) error {
	run := func() error {
		return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, opts), activity, in).Get(ctx, out)
	}
	w, ok := ctx.Value(waitsKey{}).(*Waits)
	if !ok || opts.HeartbeatTimeout == 0 || ctx.Value(backgroundKey{}) != nil {
		return run()
	}
	w.calls++
	opts.ActivityID = wire.CallPrefix + strconv.Itoa(w.calls)
	return Waiting(ctx, opts.ActivityID, opts.Summary, run)
}

// mostCauses limits the causes in reports and on pages: many machines of a group often wait for the same.
const mostCauses = 5

// Causes returns the causes of the oldest calls, those with a remedy first. The waits may be nil.
func (w *Waits) Causes() []api.Wait {
	if w == nil {
		return nil
	}
	var out []api.Wait
	for _, p := range w.pending {
		if p.cause.Observation != (api.Observation{}) {
			out = append(out, p.cause)
		}
	}
	return FirstCauses(out)
}

// FirstCauses returns the first few causes, those with a remedy before the others.
func FirstCauses(all []api.Wait) []api.Wait {
	var out []api.Wait
	for _, advised := range []bool{true, false} {
		for _, c := range all {
			if (c.Remedy != "") == advised && len(out) < mostCauses {
				out = append(out, c)
			}
		}
	}
	return out
}

// CauseOf returns the cause of a child workflow, if it has one. The waits may be nil.
func (w *Waits) CauseOf(id string) (api.Wait, bool) {
	if w != nil {
		for _, p := range w.pending {
			if p.call.ID == id && p.cause.Observation != (api.Observation{}) {
				return p.cause, true
			}
		}
	}
	return api.Wait{}, false
}

// ShowBlocks puts the blocks of a child workflow that has no page or report of its own on its page, and gives them to TellParent.
func (d *Caller) ShowBlocks(clusterName string) {
	d.Show = func(ctx workflow.Context) {
		w := WaitsOf(ctx)
		if w.block = (api.Observation{}); d.Blocked != "" {
			w.block = api.Observation{Saw: "blocked: " + d.Blocked, Remedy: remedy.Resume(clusterName)}
		}
		ShowPage(ctx, Page{Holds: BlockedLines(d.Blocked)})
	}
}

// TellParent passes the block or the first cause of a child workflow on to its parent, which has started it within Waiting.
func TellParent(ctx workflow.Context) {
	info, w := workflow.GetInfo(ctx), WaitsOf(ctx)
	parent := info.ParentWorkflowExecution
	if parent == nil {
		return
	}
	first := func() (cause api.Wait) {
		if all := w.Causes(); w.block.Saw != "" {
			cause.Observation = w.block
		} else if len(all) > 0 {
			cause = all[0]
		}
		cause.ID = info.WorkflowExecution.ID
		return cause
	}
	told := first()
	detached, _ := workflow.NewDisconnectedContext(ctx) // a cancelled child goes on to a safe point
	workflow.GoNamed(detached, "waits", func(ctx workflow.Context) {
		for workflow.Await(ctx, func() bool { return first() != told }) == nil {
			told = first()
			_ = workflow.SignalExternalWorkflow(ctx, parent.ID, parent.RunID, api.SignalWait, told).Get(ctx, nil) // the parent may have ended
		}
	})
}
