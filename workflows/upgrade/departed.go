package upgrade

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The autoscaler and the cloud remove worker nodes at any moment of an upgrade. Whatever fails on a node, or waits for one, first asks
// whether it has left.

const (
	// shortPatience is the time until that is asked of a node that should answer at once. A pull counts as blocked after two minutes.
	shortPatience = time.Minute
	// nodePatience is that for the whole work on a node, which seldom takes longer.
	nodePatience = 5 * time.Minute
)

// WithoutDeparted returns the problems that are not about a node which has left.
func (c *Cluster) WithoutDeparted(ctx workflow.Context, problems []plan.Refusal) []plan.Refusal {
	var names []string
	for _, p := range problems {
		names = append(names, p.Field)
	}
	left := c.forgetDeparted(ctx, names)
	return slices.DeleteFunc(problems, func(p plan.Refusal) bool { return slices.Contains(left, p.Field) })
}

// UntilOneLeaves runs a wait for the observed nodes that do not answer, and ends it when one of them has left.
func (c *Cluster) UntilOneLeaves(ctx workflow.Context, wait func(workflow.Context) error) error {
	_, err := c.departure(c.named(unanswered(c.Observed))...).Watch(ctx, wait)
	return err
}

func (c *Cluster) departure(nodes ...wire.UpgradeTarget) *runbook.Departure {
	return &runbook.Departure{Caller: &c.Book.Caller, Ref: c.Book.Ref(), Nodes: nodes, Patience: shortPatience}
}

// forgetDeparted returns the names of those of some nodes that have left. They are no targets any more; one that is only being
// removed is again if its group reports it again.
func (c *Cluster) forgetDeparted(ctx workflow.Context, names []string) (left []string) {
	nodes := c.named(names)
	found := c.Book.Departed(ctx, c.Book.Ref(), nodes)
	c.gone = append(c.gone, found.Gone...)
	for _, t := range nodes {
		if id := t.Node.MachineID; slices.Contains(found.Gone, id) || slices.Contains(found.Leaving, id) {
			view := c.Book.Group(t.Group)
			view.Members = slices.DeleteFunc(view.Members, func(m api.MemberStatus) bool { return m.ID == id })
			left = append(left, t.Node.Name)
		}
	}
	return left
}

func (c *Cluster) named(names []string) []wire.UpgradeTarget {
	return c.Targets(func(m api.MemberStatus) bool { return slices.Contains(names, m.Name) })
}

// unanswered names the nodes whose state is not known.
func unanswered(nodes []upgradeplan.UpgradeNode) (names []string) {
	for _, n := range nodes {
		if n.Problem != "" {
			names = append(names, n.Name)
		}
	}
	return names
}

// unlessLeft runs the work on the node, and ends it when the node has left.
func (n *leasedNode) unlessLeft(ctx workflow.Context, work func(workflow.Context) error) error {
	if n.in.Work == api.WorkReplace {
		return work(ctx) // which waits for just that
	}
	n.departure = runbook.Departure{
		Caller: &n.Caller, Ref: n.in.Ref, Nodes: []wire.UpgradeTarget{n.in.Target}, Patience: nodePatience,
		// A leased machine keeps running, so its failure is that of the change. The autoscaler removes nodes that are not ready,
		// which must not let a harmful change pass on to the next one.
		OnlyGone: func() bool { return n.leased && !n.inDrain },
		Interrupt: func() {
			if n.stopStep != nil {
				n.stopStep()
			}
		},
	}
	left, err := n.departure.Watch(ctx, work)
	if left {
		return errLeft(n.name())
	}
	return err
}

func errLeft(node string) error { return runbook.Fail(fault.NotFound, "%s has left the cluster", node) }
