package upgrade

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// controlSignals are the requests by which operators control an upgrade.
var controlSignals = []string{api.SignalPause, api.SignalResume, api.SignalApprove, api.SignalSkipNode, api.SignalReplaceNode}

// Signals are all that an upgrade takes.
var Signals = append([]string{api.SignalReport, api.SignalNode}, controlSignals...)

// Control applies the requests of operators, waits for their decisions and shows them the state.
type Control struct {
	*Scope
	// Continued says that the run continues an earlier one.
	Continued bool
	// Replace does the work of ReplaceNode. begun says that a control plane is out of etcd, also after an error.
	Replace func(ctx workflow.Context, node string, lose live.LossConsent) (out api.ReplaceNodeResult, begun bool, err error)
	// Unreplaced is the node whose replacement a cancellation has stopped.
	Unreplaced string
	// NextRun returns the error with which the workflow continues as new, with a state.
	NextRun func(workflow.Context, *api.UpgradeState) error
	Holds   Holds

	// approvalFor is the step that waits for an approval, and approved says that an operator gave it.
	approvalFor approvalStep
	approved    bool
	// waitReason says why no other node is started, and waitUntil when the next may be.
	waitReason string
	waitUntil  time.Time
	calendar   calendar
	// nodeAdvice is the wayOut of the node that was blocked last.
	nodeAdvice string
	// idle says that the upgrade is within whileIdle, and stale that it has replaced a node since its plan.
	idle, stale bool
	// replacements are the latest requests for one, and replaced counts all that have ended.
	replacements []api.NodeReplacement
	replaced     int
	// replacementSteps are the steps that the last replacement has added to the progress.
	replacementSteps []api.StepStatus
}

// Handle registers all signals and updates. A refused signal leaves a note; a refused
// update returns the reason.
func (c *Control) Handle(ctx workflow.Context) error {
	for _, op := range controlSignals {
		if op != api.SignalResume { // which HandleResume receives
			runbook.OnSignal(ctx, op, func(ctx workflow.Context, req api.UpgradeRequest) {
				if _, err := c.apply(ctx, op, req); err != nil {
					c.Book.Inbox.Refuse(ctx, op, req.RequestID, runbook.MessageOf(err))
					c.Page(ctx)
				}
			})
		}
		err := runbook.OnUpdate(ctx, op,
			func(ctx workflow.Context, req api.UpgradeRequest) (api.UpgradeAnswer, error) {
				text, err := c.apply(ctx, op, req)
				return api.UpgradeAnswer{Message: text}, err
			},
			func(_ workflow.Context, req api.UpgradeRequest) error { return c.validate(op, req) },
		)
		if err != nil {
			return err
		}
	}
	c.handleResumed(ctx)
	c.watch(ctx)
	runbook.OnSignal(ctx, api.SignalNode, func(ctx workflow.Context, r api.NodeReport) {
		if n := c.PlanProgress.findNode(r.Machine); n != nil && n.State == upgradeplan.RolloutRunning {
			n.Blocked, n.InDrain, n.Note = r.Blocked, r.InDrain, r.Note
			if n.Blocked {
				adviser{c}.findWayOut(ctx, n)
			}
			c.Page(ctx)
		}
	})
	c.handleReplacements(ctx)
	c.Holds.start(ctx, c)
	return nil
}

// handleResumed applies resume signals, which HandleResume counts.
func (c *Control) handleResumed(ctx workflow.Context) {
	workflow.GoNamed(ctx, "resumed", func(ctx workflow.Context) {
		for seen := c.Book.Resumed; ; {
			if workflow.Await(ctx, func() bool { return c.Book.Resumed > seen }) != nil {
				return
			}
			seen = c.Book.Resumed // a signal that arrives during resume is applied afterwards
			c.resume(ctx)
		}
	})
}

// applyPending applies all received signals before the workflow continues as new. It never yields.
func (c *Control) applyPending(ctx workflow.Context) {
	for _, op := range controlSignals {
		runbook.ApplyReceived(ctx, op, func(req api.UpgradeRequest) {
			if op == api.SignalResume {
				c.State.Paused, c.State.Pause = false, nil
			} else if _, err := c.apply(ctx, op, req); err != nil {
				c.Book.Inbox.Refuse(ctx, op, req.RequestID, runbook.MessageOf(err))
			}
		})
	}
}

// validate returns the reason why a request is refused now.
func (c *Control) validate(op string, req api.UpgradeRequest) error {
	if c.Book.Cancelled() && (op != api.SignalPause || !c.Holds.on) { // a pause is for the next run, too
		return runbook.Fail(fault.Conflict, "the upgrade of %s is being cancelled", c.Book.Ref().Name)
	}
	switch op {
	case api.SignalPause:
		if c.State.Paused && !replacesHalt(req, c.State.Pause) {
			return runbook.Fail(fault.Conflict, "the upgrade of %s is paused already", c.Book.Ref().Name)
		}
	case api.SignalResume:
		if exceedsHalt(req, c.State.Pause) {
			return runbook.Fail(fault.Conflict, "no halt has paused the upgrade of %s", c.Book.Ref().Name)
		}
		if !c.State.Paused && c.snapshot().Blocked == "" {
			return runbook.Fail(fault.Conflict, "the upgrade of %s is neither paused nor blocked", c.Book.Ref().Name)
		}
	case api.SignalApprove:
		if c.approvalFor.text == "" {
			return runbook.Fail(fault.Conflict, "nothing waits for an approval")
		}
		if req.PendingApproval != nil && *req.PendingApproval != c.approvalFor.text {
			return runbook.Fail(fault.Conflict, "another step waits for an approval by now: %s; nothing was approved", c.approvalFor.text)
		}
		if n := c.PlanProgress.findNode(req.Node); req.Node != "" && (n == nil || c.approvalFor.machine != n.Machine) {
			return runbook.Fail(fault.Conflict, "%s does not wait for an approval; this does: %s", req.Node, c.approvalFor.text)
		}
	case api.SignalSkipNode:
		return skipper{c.Scope}.validate(req.Node)
	case api.SignalReplaceNode:
		return c.validateReplacement(req.Node)
	}
	return nil
}

// replacesHalt reports whether a person's pause meets that of a source's halt, and so takes its place.
func replacesHalt(req api.UpgradeRequest, p *api.PauseStatus) bool {
	return p != nil && isHalt(p.By) && !isHalt(req.By)
}

// exceedsHalt reports whether the end of a halt would resume what no halt has paused.
func exceedsHalt(req api.UpgradeRequest, p *api.PauseStatus) bool {
	return isHalt(req.By) && (p == nil || !isHalt(p.By))
}

func isHalt(by string) bool { return cluster.Pause{By: by}.OfHalt() }

// approvalStep is a step that waits for the approval of an operator.
type approvalStep struct {
	// key identifies the step in UpgradeState.Approved. Older runs have stored keys, so they never
	// change.
	key string
	// machine is the id of the node that waits; empty for a stage.
	machine string
	text    string
}

func aboutNode(work api.NodeWork, n *rollingNode) approvalStep {
	text := string(work) + " on " + n.Name
	return approvalStep{key: text, machine: n.Machine, text: text}
}

func aboutStage(stage upgradeplan.Stage) approvalStep {
	key := string(stage.Kind)
	switch {
	case stage.Kind == upgradeplan.StageTalos && stage.From.Talos == stage.To.Talos:
		key = "Talos " + stage.To.Talos + " with other extensions"
	case stage.Kind == upgradeplan.StageTalos:
		key = "Talos " + stage.From.Talos + " to " + stage.To.Talos
	case stage.Kind == upgradeplan.StageKubernetes:
		key = "Kubernetes " + stage.From.Kubernetes + " to " + stage.To.Kubernetes
	case stage.Early != nil:
		key = "machine configs before Talos " + stage.Early.Before.Talos + " with Kubernetes " + stage.Early.Before.Kubernetes
	case stage.Kind == upgradeplan.StageConfig:
		key = "machine configs"
	}
	return approvalStep{key: key, text: DescribeStage(stage)}
}

func (c *Control) apply(ctx workflow.Context, op string, req api.UpgradeRequest) (string, error) {
	if err := c.validate(op, req); err != nil {
		return "", err
	}
	c.PlanProgress.changed = true
	defer c.Page(ctx)
	switch op {
	case api.SignalPause:
		c.State.Paused, c.State.Pause = true, &api.PauseStatus{Since: workflow.Now(ctx), Reason: req.Reason, By: req.By}
		return "paused: " + pauseEffect + c.Holds.outlives(), nil
	case api.SignalResume:
		c.Book.Resumed++ // handleResumed does the rest
		if c.replacing() != "" && c.Book.Blocked != "" {
			return "the replacement of " + c.replacing() + " is retried; this does not end a pause", nil
		}
		return "resumed", nil
	case api.SignalApprove:
		c.approved = true
		return "approved: " + c.approvalFor.text, nil
	case api.SignalSkipNode:
		return skipper{c.Scope}.skip(req.Node), nil
	case api.SignalReplaceNode:
		return c.requestReplacement(req.Node, req.Lose), nil
	}
	return "", runbook.Fail(fault.Invalid, "an upgrade has no request %q", op)
}

// resume ends a pause and retries blocked nodes. While a replacement is blocked it is meant for that, which sees it afterwards.
func (c *Control) resume(ctx workflow.Context) {
	if c.replacing() != "" && c.Book.Blocked != "" {
		return
	}
	c.State.Paused, c.State.Pause, c.PlanProgress.changed = false, nil, true
	for _, n := range c.PlanProgress.nodes {
		if n.State == upgradeplan.RolloutRunning && n.Blocked {
			detached, cancel := workflow.NewDisconnectedContext(ctx)
			// An error means that the workflow has ended in the meantime.
			_ = workflow.SignalExternalWorkflow(detached, n.Workflow, "", api.SignalResume, nil).Get(detached, nil)
			cancel()
		}
	}
	c.Page(ctx)
}

// awaitApproval waits for an approval, or until over is true.
func (c *Control) awaitApproval(ctx workflow.Context, what approvalStep, over func() bool) error {
	if slices.Contains(c.State.Approved, what.key) {
		return nil
	}
	return c.whileIdle(ctx, func() error {
		c.approvalFor, c.approved = what, false
		c.Page(ctx)
		err := workflow.Await(ctx, func() bool { return c.approved || over() })
		c.approvalFor = approvalStep{}
		if err == nil && c.approved {
			c.State.Approved = append(c.State.Approved, what.key)
		}
		c.Page(ctx)
		return err
	})
}

// awaitThenGo runs the last wait before a change. The change is planned again if a node was replaced meanwhile.
func (c *Control) awaitThenGo(ctx workflow.Context, wait func(workflow.Context) error) error {
	for seen := -1; seen != c.replaced; { // a pause may have begun during a replacement, or the window closed
		seen = c.replaced
		if err := c.whileIdle(ctx, func() error { return wait(ctx) }); err != nil {
			return err
		}
	}
	return c.replanIfStale(ctx)
}

func (c *Control) awaitUnpaused(ctx workflow.Context) error {
	return workflow.Await(ctx, func() bool { return !c.State.Paused })
}

// MayDelayNodes reports whether nodes may have to wait for a window or an approval. Until then nothing is recorded, so that new machines
// do not get a change that may still be withdrawn.
func (c *Control) MayDelayNodes() bool {
	return len(c.Strategy.Windows) > 0 || c.Strategy.Approve != ""
}

// awaitWindow waits until a maintenance window is open and the upgrade is not paused.
func (c *Control) awaitWindow(ctx workflow.Context) error {
	for {
		if err := c.awaitUnpaused(ctx); err != nil {
			return err
		}
		now := workflow.Now(ctx)
		opens, ever := c.calendar.nextWindow(ctx, c.Strategy.Windows, now)
		switch {
		case !ever:
			return runbook.Fail(fault.Invalid, "none of the maintenance windows can ever open")
		case !opens.After(now):
			c.showWait(ctx, "", time.Time{})
			return ctx.Err()
		}
		c.showWait(ctx, "waits for the maintenance window", opens)
		if err := runbook.Sleep(ctx, opens.Sub(now), "the maintenance window opens"); err != nil {
			c.waitReason, c.waitUntil = "", time.Time{} // the run may go on without this turn
			return err
		}
		c.showWait(ctx, "", time.Time{}) // a pause may have begun meanwhile
	}
}

// WaitForOperator blocks the upgrade until an operator resumes it, which retries failed nodes,
// skips the failed nodes, or cancels. A block by a node that is worse also ends with its cure, or when a replacement begins.
func (c *Control) WaitForOperator(ctx workflow.Context, why string) error {
	seen, skipped, accepted, worse := c.Book.Resumed, len(c.State.Skipped), len(c.PlanProgress.accepted), c.PlanProgress.worse
	advice := adviser{c}.wayOut(ctx, c.PlanProgress.firstFailed())
	if failed := c.PlanProgress.FailedNodes(); failed != "" {
		why += " (" + failed + ")"
	}
	c.Book.Blocked = fmt.Sprintf("%s — %s to try again, %s to skip a node, or cancel%s", why, remedy.SendSignal(api.SignalResume), api.SignalSkipNode, advice)
	c.Page(ctx)
	err := workflow.Await(ctx, func() bool {
		// Skipping the last failed node also ends the wait.
		return c.Book.Resumed > seen || len(c.State.Skipped) > skipped && c.PlanProgress.FailedNodes() == "" || len(c.PlanProgress.accepted) > accepted ||
			worse && (!c.PlanProgress.worse || c.replacing() != "")
	})
	c.Book.Blocked = ""
	if err == nil && c.Book.Resumed > seen {
		for _, n := range c.PlanProgress.nodes {
			if n.State == upgradeplan.RolloutFailed {
				n.State = upgradeplan.RolloutPending
			}
		}
	}
	c.Page(ctx)
	return err
}

// showWait shows why no node is started.
func (c *Control) showWait(ctx workflow.Context, why string, until time.Time) {
	c.waitReason, c.waitUntil = why, until
	c.Page(ctx)
}

// Status is the answer to the query of an upgrade, without warnings and objects.
func (c *Control) Status() api.UpgradeStatus {
	s := api.UpgradeStatus{
		Cluster: c.Book.Ref(), Phase: string(c.Book.Progress.Phase), Plan: c.PlanProgress.Plan, Waits: c.waitReason, Until: c.waitUntil,
		Blocked: c.snapshot().Blocked, Paused: c.State.Paused, PendingApproval: c.approvalFor.text, State: *c.State,
		TakesReplacement: c.takesReplacement(), Replacements: c.replacements, Soaked: c.PlanProgress.soak.Canary,
	}
	if c.State.Begun {
		s.Stage, s.Work = c.PlanProgress.stage+1, c.PlanProgress.work
	}
	for _, n := range c.PlanProgress.nodes {
		s.Nodes = append(s.Nodes, c.shown(n))
	}
	return s
}

// snapshot is the progress with the reason why the upgrade or one of its nodes is blocked.
func (c *Control) snapshot() api.Progress {
	p := c.Book.CurrentProgress()
	for _, n := range c.PlanProgress.nodes {
		if p.Blocked == "" && n.Blocked {
			if p.Blocked = n.Name + ": " + n.Note; !n.InDrain {
				p.Blocked += c.nodeAdvice
			}
		}
	}
	if c.State.Paused && c.PlanProgress.running() == 0 && c.replacing() == "" {
		p.Steps = slices.Clone(p.Steps)
		for i := range p.Steps {
			if p.Steps[i].State == api.StepDoing {
				p.Steps[i].State = api.StepPaused
			}
		}
	}
	return p
}
