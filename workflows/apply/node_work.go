package apply

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodeWorkLimit is how long a change waits for nodes that other runs work on. After that it takes them as they are.
const nodeWorkLimit = 2 * runbook.CancelGrace

// awaitNodeWork waits for the workflows of nodes that are out of service, and then reads all nodes again. The workflow of a node
// outlives a terminated upgrade and finishes its reboot, so such a node is no reason to refuse the next change.
func (p *planner) awaitNodeWork(ctx workflow.Context) error {
	serves := slices.ContainsFunc(p.Cluster.Observed, func(n upgradeplan.UpgradeNode) bool { return n.NodeReady })
	out := slices.DeleteFunc(slices.Clone(p.Cluster.Observed), func(n upgradeplan.UpgradeNode) bool {
		return n.Problem == "" && !n.Cordoned && (n.NodeReady || !serves)
	})
	if len(out) == 0 || p.State.Begun || p.Book.ReadsOnly {
		return nil
	}
	until := workflow.Now(ctx).Add(nodeWorkLimit)
	for _, n := range out {
		if err := p.awaitNode(ctx, n.Name, until); err != nil {
			return err
		}
	}
	// Also without a wait: a workflow may have ended since its node was read.
	return p.Cluster.ObserveFinal(ctx)
}

// awaitNode waits until a node has no workflow, but not beyond a time.
func (p *planner) awaitNode(ctx workflow.Context, node string, until time.Time) error {
	id, backoff := cluster.NodeWorkID(p.Book.Ref().Name, node), p.Book.Timing().Backoff
	for pause := backoff; workflow.Now(ctx).Before(until); pause = min(2*pause, 15*backoff) {
		holder, err := runbook.Call(ctx, &p.Book.Caller, p.Book.Short("check whether "+id+" runs"), runbook.A.Locks.FindHolder,
			temporalact.FindHolderInput{WorkflowID: id})
		if err != nil || holder.RunID == "" {
			return err
		}
		p.Book.SetDetail(ctx, stepObserve, "waiting for another operation on %s", node)
		if err := runbook.Sleep(ctx, pause, "wait for another operation on "+node); err != nil {
			return err
		}
	}
	return nil
}
