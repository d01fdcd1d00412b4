package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Disruption is a change of machines that belongs to no stage. The key identifies its approval and never changes; the text is for people.
func (c *Control) Disruption(key, text string) *runbook.Disruption {
	return stepLimits{c, approvalStep{key: key, text: text}}.disruption()
}

// disruptionOf is the work on a node, which is approved by itself or with its stage.
func (r *rollout) disruptionOf(n *rollingNode) *runbook.Disruption {
	if r.Strategy.Approve == upgradeplan.ApproveNode {
		return stepLimits{r.control, aboutNode(r.PlanProgress.work, n)}.disruption()
	}
	return stepLimits{r.control, aboutStage(r.PlanProgress.Plan.Stages[r.PlanProgress.stage].Stage)}.disruption()
}

// disruption is the work of UpgradeNode, which RunNode has admitted. A node in progress is finished.
func (n *leasedNode) disruption() *runbook.Disruption {
	if n.in.Work == api.WorkRollback {
		return n.Continued(plan.ForCommand)
	}
	return n.Continued(plan.ForChange)
}

// stepLimits has the limits of a change for the step that an approval refers to.
type stepLimits struct {
	control *Control
	step    approvalStep
}

func (t stepLimits) disruption() *runbook.Disruption {
	return t.control.Book.Disruption(plan.ForChange).Under(t)
}

func (t stepLimits) lacksApproval(binding plan.DisruptionLimits) bool {
	return binding.Approval && t.control.Strategy.Approve != "" && !slices.Contains(t.control.State.Approved, t.step.key)
}

// Hold implements runbook.Limits.
func (t stepLimits) Hold(ctx workflow.Context, binding plan.DisruptionLimits) (bool, error) {
	now := workflow.Now(ctx)
	opens, ever := t.control.calendar.nextWindow(ctx, t.control.Strategy.Windows, now)
	return t.lacksApproval(binding) || binding.Pause && t.control.State.Paused || binding.Window && (!ever || opens.After(now)), nil
}

// Await implements runbook.Limits. A pause binds whatever a window binds.
func (t stepLimits) Await(ctx workflow.Context, binding plan.DisruptionLimits) error {
	c := t.control
	if t.lacksApproval(binding) {
		if err := c.awaitApproval(ctx, t.step, func() bool { return false }); err != nil {
			return err
		}
	}
	switch {
	case binding.Window:
		return c.awaitThenGo(ctx, c.awaitWindow)
	case binding.Pause:
		return c.awaitThenGo(ctx, c.awaitUnpaused)
	}
	return nil
}
