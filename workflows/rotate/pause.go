package rotate

import (
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Signals are all that a rotation takes.
var Signals = append([]string{api.SignalPause}, runbook.Signals...)

// pauses lets people pause a rotation, which then shows as blocked. The signal resume ends a pause.
type pauses struct {
	book *runbook.Runbook
	// last is the latest pause, and resumed the number of resumes before it.
	last    *api.PauseStatus
	resumed int
}

func (p *pauses) disruption() *runbook.Disruption {
	return p.book.Disruption(plan.ForRotation).Under(p)
}

func (p *pauses) holds() bool { return p.last != nil && p.book.Resumed == p.resumed }

// inherit pauses the rotation if the cluster's changes are paused. A resume ends only the pause of the rotation.
func (p *pauses) inherit(recorded cluster.Pause) {
	if recorded.Active() && !p.holds() {
		p.last, p.resumed = api.PauseOf(recorded), p.book.Resumed
	}
}

// interrupt cancels work when a pause begins, and repeats it afterwards. It is for an activity that waits between its disruptions.
func (p *pauses) interrupt(ctx workflow.Context, work func(workflow.Context) error) error {
	for {
		if err := p.disruption().AwaitAdmission(ctx); err != nil {
			return err
		}
		working, stop := workflow.WithCancel(ctx)
		paused := false
		workflow.GoNamed(working, "stop at a pause", func(ctx workflow.Context) {
			if paused = workflow.Await(ctx, p.holds) == nil; paused {
				stop()
			}
		})
		err := work(working)
		if stop(); !paused || !temporal.IsCanceledError(err) || ctx.Err() != nil {
			return err
		}
	}
}

// handle takes pause as a signal and as an update.
func (p *pauses) handle(ctx workflow.Context) error {
	validate := func(workflow.Context, api.UpgradeRequest) error {
		if p.holds() {
			return runbook.Fail(fault.Conflict, "the rotation of %s is paused already", p.book.Ref().Name)
		}
		return nil
	}
	begin := func(ctx workflow.Context, req api.UpgradeRequest) (api.UpgradeAnswer, error) {
		if err := validate(ctx, req); err != nil {
			return api.UpgradeAnswer{}, err
		}
		p.last, p.resumed = &api.PauseStatus{Since: workflow.Now(ctx), Reason: req.Reason, By: req.By}, p.book.Resumed
		return api.UpgradeAnswer{Message: "paused: nodes and restarts in progress will finish, and no new ones start"}, nil
	}
	runbook.OnSignal(ctx, api.SignalPause, func(ctx workflow.Context, req api.UpgradeRequest) {
		if _, err := begin(ctx, req); err != nil {
			p.book.Inbox.Refuse(ctx, api.SignalPause, req.RequestID, runbook.MessageOf(err))
		}
	})
	return runbook.OnUpdate(ctx, api.SignalPause, begin, validate)
}

// Hold implements runbook.Limits.
func (p *pauses) Hold(_ workflow.Context, binding plan.DisruptionLimits) (bool, error) {
	if binding.Window || binding.Approval {
		return false, runbook.Fail(fault.Internal, "a rotation knows no window and no approval")
	}
	return p.holds(), nil
}

// Await implements runbook.Limits.
func (p *pauses) Await(ctx workflow.Context, _ plan.DisruptionLimits) error {
	for p.holds() {
		if err := p.book.AwaitResume(ctx, "paused"+p.last.String(), "both the old and the new secret may be accepted meanwhile"); err != nil {
			return err
		}
	}
	return nil
}
