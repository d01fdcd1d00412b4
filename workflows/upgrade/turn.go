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
	return turn{c, question{key: key, text: text}}.disruption()
}

// disruptionOf is the work on a node, which is approved by itself or with its stage.
func (r *rollout) disruptionOf(n *rollingNode) *runbook.Disruption {
	if r.strategy.Approve == upgradeplan.ApproveNode {
		return turn{r.control, aboutNode(r.course.work, n)}.disruption()
	}
	return turn{r.control, aboutStage(r.course.Plan.Stages[r.course.stage].Stage)}.disruption()
}

// disruption is the work of UpgradeNode, which RunNode has admitted. A node in progress is finished.
func (n *leasedNode) disruption() *runbook.Disruption {
	if n.in.Work == api.WorkRollback {
		return n.Continued(plan.ForCommand)
	}
	return n.Continued(plan.ForChange)
}

// turn has the limits of a change for the step that an approval refers to.
type turn struct {
	control *Control
	step    question
}

func (t turn) disruption() *runbook.Disruption {
	return t.control.Book.Disruption(plan.ForChange).Under(t)
}

func (t turn) lacksApproval(binding plan.DisruptionLimits) bool {
	return binding.Approval && t.control.Strategy.Approve != "" && !slices.Contains(t.control.State.Approved, t.step.key)
}

// Hold implements runbook.Limits.
func (t turn) Hold(ctx workflow.Context, binding plan.DisruptionLimits) (bool, error) {
	now := workflow.Now(ctx)
	opens, ever := t.control.calendar.nextWindow(ctx, t.control.Strategy.Windows, now)
	return t.lacksApproval(binding) || binding.Pause && t.control.State.Paused || binding.Window && (!ever || opens.After(now)), nil
}

// Await implements runbook.Limits. A pause binds whatever a window binds.
func (t turn) Await(ctx workflow.Context, binding plan.DisruptionLimits) error {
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
