package upgrade

import (
	"cmp"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// An upgrade holds the lock of its cluster while it waits for a window, an approval, the end of a pause or a soak, or a blocked drain,
// which may take days. Meanwhile it does the work of ReplaceNode on request, and plans again before it goes on.

// maxReplacements limits the list of replacements in the status.
const maxReplacements = 10

// whileIdle runs such a wait, and then waits for the end of a replacement.
func (c *Control) whileIdle(ctx workflow.Context, wait func() error) error {
	c.idle = true
	err := wait()
	c.idle = false
	if c.replacing() == "" {
		return err
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	_ = workflow.Await(detached, func() bool { return c.replacing() == "" }) // nothing cancels it
	return cmp.Or(err, ctx.Err())
}

// replacing returns the node that is being replaced; empty if there is none.
func (c *Control) replacing() string { return c.Book.Progress.Replacing }

// takesReplacement reports whether the upgrade only waits. While the drains of workers are blocked, it replaces only control planes.
func (c *Control) takesReplacement() bool {
	return c.idle && c.replacing() == "" && (c.PlanProgress.running() == 0 || c.PlanProgress.onlyBlockedDrains())
}

func (c *Control) validateReplacement(node string) error {
	switch other := c.replacing(); {
	case node == "":
		return runbook.Fail(fault.Invalid, "node: is required")
	case c.isInRemovedGroup(node):
		return runbook.Fail(fault.Conflict, "the upgrade of %s removes the group of %s; cancel it to replace that node", c.Book.Ref().Name, node)
	case api.SameNode(c.Book.Ref().Name, other, node), c.takesReplacement() && (c.PlanProgress.running() == 0 || isControlPlane(c.Cluster, node)):
		return nil
	case other != "":
		return runbook.Fail(fault.Conflict, "%s is being replaced; ask again when that has ended", other)
	}
	return runbook.Fail(fault.Conflict, "the upgrade of %s is busy or blocked; try again when it is waiting, or cancel it", c.Book.Ref().Name)
}

// isControlPlane reports whether a name or machine id is that of a control plane, whose machine may be gone.
func isControlPlane(c *Cluster, node string) bool {
	recorded := func(n cluster.NodeAddress) bool { return n.Name == node || n.MachineID == node }
	m, _ := c.Book.FindMember(node)
	return m.Role == cluster.RoleControlPlane || slices.ContainsFunc(c.Resolved.Record.ControlPlanes, recorded)
}

// isInRemovedGroup goes by the record, since such a group is not asked for its members.
func (c *Control) isInRemovedGroup(node string) bool {
	return slices.Contains(c.Cluster.RemovedGroups(), c.Cluster.Resolved.Record.GroupOfNode(node))
}

// requestReplacement leaves the work to handleReplacements. A repeated request retries a replacement that is blocked.
func (c *Control) requestReplacement(node string, lose live.LossConsent) string {
	if c.replacing() == "" {
		c.replacements = append(c.replacements[max(0, len(c.replacements)+1-maxReplacements):], api.NodeReplacement{Node: node})
		c.Book.Progress.Replacing = node
	}
	last := &c.replacements[len(c.replacements)-1]
	last.Blocked, last.Lose = nil, last.Lose.With(lose)
	c.Book.Retried++
	return node + " is being replaced"
}

// handleReplacements replaces one node after the other.
func (c *Control) handleReplacements(ctx workflow.Context) {
	workflow.GoNamed(ctx, "replacements", func(ctx workflow.Context) {
		for workflow.Await(ctx, func() bool { return c.replacing() != "" }) == nil {
			c.removeReplacementSteps()
			r, steps := &c.replacements[len(c.replacements)-1], len(c.Book.Progress.Steps)
			out, err := c.replace(ctx, r)
			c.replacementSteps = slices.Clone(c.Book.Progress.Steps[steps:])
			switch {
			case err == nil:
				r.Result, c.stale = &out, c.stale || !out.Unchanged
			case ctx.Err() != nil:
				r.Failure, c.Unreplaced = &api.Failure{Message: "the change has ended, and so has the replacement; run the command again"}, r.Node
			default:
				r.Failure = runbook.FailureOf(err)
				c.removeReplacementSteps() // the upgrade has not failed
				c.Book.Note(ctx, "the replacement of %s has failed: %s", r.Node, r.Failure.Message)
			}
			c.replaced++
			c.Book.Progress.Replacing, c.PlanProgress.changed = "", true
			c.Page(ctx)
		}
	})
}

func (c *Control) removeReplacementSteps() {
	c.Book.Progress.Steps = slices.DeleteFunc(c.Book.Progress.Steps, func(s api.StepStatus) bool {
		return slices.ContainsFunc(c.replacementSteps, func(r api.StepStatus) bool { return r.Name == s.Name })
	})
}

// replace does the work of a request. Once a control plane is out of etcd, a failure blocks the upgrade.
func (c *Control) replace(ctx workflow.Context, r *api.NodeReplacement) (api.ReplaceNodeResult, error) {
	out, begun, err := c.Replace(ctx, r.Node, r.Lose)
	name, unique := out.Node, cmp.Or(out.UniqueName, out.Node) // a deleted machine is known by its name, not by its id
	for begun && err != nil && ctx.Err() == nil {
		c.stale, r.Blocked = true, runbook.FailureOf(err)
		err = c.Book.AwaitResume(ctx, "replace "+name, r.Blocked.Message)
		if r.Blocked = nil; err == nil {
			out, _, err = c.Replace(ctx, unique, r.Lose)
		}
	}
	return out, err
}

// replanIfStale continues as new after a replacement. The new machine is made of the record, whatever the upgrade had done to the old one.
func (c *Control) replanIfStale(ctx workflow.Context) error {
	if !c.stale {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.continueAsNew(ctx)
}

// continueAsNew continues in a new run, which reads the versions of every node again. No node is in progress.
func (c *Control) continueAsNew(ctx workflow.Context) error {
	if c.Holds.Flush(ctx) && ctx.Err() != nil {
		return ctx.Err()
	}
	c.applyPending(ctx)
	c.State.Rounds = 0
	return c.NextRun(ctx, c.State)
}
