package upgrade

import (
	"fmt"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Page shows the steps and the nodes of the rollout on the page of the run in the Temporal UI.
func (c *Control) Page(ctx workflow.Context) {
	p := c.snapshot()
	if len(c.PlanProgress.nodes) > 0 {
		p.Nodes = nil // their groups count them as ready while they are changed
	}
	page := runbook.ProgressPage(p, c.Book.GroupCauses())
	if c.State.Paused {
		page.Holds = append(page.Holds, runbook.PausedLine(c.State.Pause, pauseEffect))
	}
	if c.approvalFor.text != "" {
		page.Holds = append(page.Holds, runbook.Line{Text: "for the approval of " + c.approvalFor.text, Do: remedy.SendSignal(api.SignalApprove)})
	}
	if wait := c.waitReason; wait != "" && c.PlanProgress.running() == 0 {
		if !c.waitUntil.IsZero() {
			wait += " until " + c.waitUntil.UTC().Format(api.Minutes)
		}
		page.Holds = append(page.Holds, runbook.Line{Text: strings.TrimPrefix(wait, "waits ")})
	}
	if len(c.PlanProgress.nodes) > 0 {
		steady := func(n *rollingNode) bool {
			return n.State == upgradeplan.RolloutDone || n.State == upgradeplan.RolloutPending
		}
		page.Body += "\n\n" + runbook.Table([]string{"Node", "State", "Note"}, c.PlanProgress.nodes, steady, func(n *rollingNode) []string {
			return []string{n.Name, string(n.State), c.shown(n).Note}
		})
	}
	runbook.ShowPage(ctx, page)
}

// shown is a node with the cause of its wait as its note.
func (c *Control) shown(n *rollingNode) api.NodeRoll {
	out := n.NodeRoll
	if n.State == upgradeplan.RolloutRunning && !n.Blocked {
		if cause, ok := c.Book.Waits.CauseOf(n.Workflow); ok {
			out.Note = cause.String()
		}
	}
	return out
}

// page shows the steps on the page of the run.
func (n *leasedNode) page(ctx workflow.Context) {
	page := runbook.Page{Holds: runbook.BlockedLines(n.Blocked), Body: fmt.Sprintf("## %s on `%s`\n\n%s", n.in.Work, n.name(), runbook.StepsTable(n.stepLog))}
	if n.Blocked != "" {
		page.Holds[0].Do = remedy.SendSignal(api.SignalResume) + ", or skip the node with the signal " + api.SignalSkipNode + " to the upgrade"
	}
	if last := len(n.stepLog) - 1; last >= 0 && n.stepLog[last].State == api.StepDoing {
		page.Otherwise = runbook.Line{Text: n.stepLog[last].Name, Since: n.stepLog[last].Started}
	}
	runbook.ShowPage(ctx, page)
}
