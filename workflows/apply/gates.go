package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const stepGates = "health gates"

// gates waits for the health gates of the strategy, where no node does.
type gates struct{ *scope }

func (g *gates) held() []upgradeplan.Gate { return upgrade.HeldGates(g.Strategy.Gates, g.State) }

// afterRollout follows a rollout: kube-proxy is available as soon as it runs, whether Services work or not.
func (g *gates) afterRollout(ctx workflow.Context) error {
	if len(g.held()) == 0 {
		return nil
	}
	return g.wait(ctx, g.held())
}

// needFix reports whether some gates did not hold at the start of a corrective change. Any part of it may be what they need: the last node,
// a later stage, kube-proxy or a manifest.
func (g *gates) needFix(workflow.Context) bool { return len(g.held()) < len(g.Strategy.Gates) }

func (g *gates) awaitAll(ctx workflow.Context) error { return g.wait(ctx, g.Strategy.Gates) }

func (g *gates) wait(ctx workflow.Context, which []upgradeplan.Gate) error {
	in := kubeact.GatesInput{Ref: g.Book.Ref(), Gates: which, Stable: upgrade.StableTime(*g.Strategy)}
	return runbook.Do(ctx, &g.Book.Caller, g.Book.Waiting(stepGates, g.Book.Timing().Joined+runbook.ForStable(in.Stable)), runbook.A.Kube.WaitGates, in)
}

// comparesNodes reports whether nodes have to be as good as before the change. Drift correction disturbs none.
func (c *change) comparesNodes(ctx workflow.Context) bool {
	return c.HasTurns(ctx) && !c.planner.driftOnly
}

func (g *gates) awaitNoWorse(ctx workflow.Context) error { return g.control.AwaitNoWorse(ctx) }
