package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const stepGates = "health gates"

// gates waits for the health gates of the strategy, where no node does.
type gates struct {
	book     *runbook.Runbook
	state    *api.UpgradeState
	strategy *upgradeplan.UpgradeStrategy
}

func (g *gates) held() []upgradeplan.Gate { return upgrade.HeldGates(g.strategy.Gates, g.state) }

// afterRollout follows a rollout: kube-proxy is available as soon as it runs, whether Services work or not.
func (g *gates) afterRollout(ctx workflow.Context) error {
	if len(g.held()) == 0 {
		return nil
	}
	return g.wait(ctx, g.held())
}

// needFix reports whether some gates did not hold at the start of a corrective change. Any part of it may be what they need: the last node,
// a later stage, kube-proxy or a manifest.
func (g *gates) needFix(workflow.Context) bool { return len(g.held()) < len(g.strategy.Gates) }

func (g *gates) awaitAll(ctx workflow.Context) error { return g.wait(ctx, g.strategy.Gates) }

func (g *gates) wait(ctx workflow.Context, which []upgradeplan.Gate) error {
	in := kubeact.GatesInput{Ref: g.book.Ref(), Gates: which, Stable: upgrade.StableTime(*g.strategy)}
	return runbook.Do(ctx, &g.book.Caller, g.book.Waiting(stepGates, g.book.Timing().Joined+runbook.ForStable(in.Stable)), runbook.A.Kube.WaitGates, in)
}
