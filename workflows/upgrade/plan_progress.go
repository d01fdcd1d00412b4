package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// PlanProgress is the plan of a run, and how far the run has come in it.
type PlanProgress struct {
	Plan upgradeplan.UpgradePlan
	// Done counts the stages that are done.
	Done     int
	stage    int    // index into Plan.Stages
	stepName string // of the stage under way
	work     api.NodeWork
	// nodes are those of the current rollout, and changed says that it has to look at them again.
	nodes   []*rollingNode
	changed bool
	// worse says that the run is blocked by a node whose turn is past. accepted are the machine ids of those that may stay so, although
	// they cannot be skipped.
	worse    bool
	accepted []string
	// soak is the one after which the cluster is worse, if that is the cause.
	soak cluster.Soak
}

// Enter makes the first stage that is not done the current one, and returns it with the name of its step.
func (c *PlanProgress) Enter(attempt int) (stage upgradeplan.Stage, step string) {
	c.stage, stage = c.Done, c.Plan.Stages[c.Done].Stage
	c.stepName = fmt.Sprintf("stage %d: %s", c.stage+1, DescribeStage(stage))
	if attempt > 1 {
		c.stepName += fmt.Sprintf(" (attempt %d)", attempt)
	}
	return stage, c.stepName
}

// ForgetNodes forgets the nodes of the last rollout, before they are read again.
func (c *PlanProgress) ForgetNodes() { c.nodes = nil }

// OpenNodes names the nodes of the rollout that wait or are in progress, with their notes.
func (c *PlanProgress) OpenNodes() string {
	var out []string
	for _, n := range c.nodes {
		if n.State != upgradeplan.RolloutPending && n.State != upgradeplan.RolloutRunning {
			continue
		}
		text := n.Name
		if n.Note != "" {
			text += " (" + n.Note + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

// FailedNodes names the failed nodes of the rollout and their problems.
func (c *PlanProgress) FailedNodes() string {
	var out []string
	for _, n := range c.nodes {
		if n.State == upgradeplan.RolloutFailed {
			out = append(out, n.Name+": "+n.Note)
		}
	}
	return strings.Join(out, "; ")
}

func (c *PlanProgress) running() int {
	count := 0
	for _, n := range c.nodes {
		if n.State == upgradeplan.RolloutRunning {
			count++
		}
	}
	return count
}

// onlyBlockedDrains reports whether all nodes in progress are workers whose drains are blocked.
func (c *PlanProgress) onlyBlockedDrains() bool {
	return !slices.ContainsFunc(c.nodes, func(n *rollingNode) bool {
		return n.State == upgradeplan.RolloutRunning && (!n.Blocked || !n.InDrain || n.Role == cluster.RoleControlPlane)
	})
}

// isLastWork reports whether no other work on the nodes follows the current one.
func (c *PlanProgress) isLastWork() bool {
	return c.stage == len(c.Plan.Stages)-1 && (c.Plan.Stages[c.stage].Kind != upgradeplan.StageKubernetes || c.work == api.WorkKubelet)
}

// findNode finds a node of the rollout by machine id or name.
func (c *PlanProgress) findNode(name string) *rollingNode {
	i := slices.IndexFunc(c.nodes, func(n *rollingNode) bool { return n.Machine == name || n.Name == name })
	if i < 0 {
		return nil
	}
	return c.nodes[i]
}

// DescribeStage names a stage for people.
func DescribeStage(stage upgradeplan.Stage) string {
	switch stage.Kind {
	case upgradeplan.StageTalos:
		if stage.From.Talos == stage.To.Talos {
			return "Talos " + stage.To.Talos + " with other extensions"
		}
		return "Talos " + stage.From.Talos + " to " + stage.To.Talos
	case upgradeplan.StageKubernetes:
		return "Kubernetes " + stage.From.Kubernetes + " to " + stage.To.Kubernetes
	case upgradeplan.StageConfig:
		return "machine configs"
	case upgradeplan.StageMachines:
		return "machines with other settings"
	}
	return string(stage.Kind)
}

// Warnings are the problems that do not stop a run. Its report has them.
type Warnings []plan.Refusal

// AddDrain adds the note of a drain, if it has one.
func (w *Warnings) AddDrain(node, note string) {
	if note != "" {
		*w = append(*w, plan.Refusal{Field: node, Reason: note})
	}
}
