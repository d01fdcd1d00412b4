package upgrade

import (
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// watch lets people know when the upgrade begins, ends, or needs a decision. A plan changes nothing, so it has no news.
func (c *Control) watch(ctx workflow.Context) {
	if c.PlanOnly {
		runbook.Watch(ctx, nil)
		return
	}
	runbook.Watch(ctx, c.runState)
}

func (c *Control) runState() runbook.RunState {
	s := runbook.RunState{Blocked: c.Book.Blocked, PendingApproval: c.approvalFor.text, Unread: c.Cluster.Resolved.SpecDigest == ""}
	s.Changing = c.State.Begun || c.Continued // its pre-flight may run days after the command
	for _, n := range c.PlanProgress.nodes {
		if s.Blocked == "" && n.Blocked {
			s.Blocked = n.Name + ": " + n.Note
		}
	}
	if c.State.Begun {
		s.Announces = versionsText(c.State.From, activities.VersionsOf(c.Cluster.Resolved.Pinned))
	}
	return s
}

// versionsText says which versions the upgrade changes; empty if it changes only settings.
func versionsText(from, to plan.Versions) string {
	var out []string
	if from.Talos != to.Talos {
		out = append(out, "Talos "+from.Talos+" to "+to.Talos)
	}
	if from.Kubernetes != to.Kubernetes {
		out = append(out, "Kubernetes "+from.Kubernetes+" to "+to.Kubernetes)
	}
	if len(out) == 0 {
		return ""
	}
	return "an upgrade has begun: " + strings.Join(out, ", ")
}
