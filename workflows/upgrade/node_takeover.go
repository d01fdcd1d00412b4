package upgrade

import (
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A run of UpgradeNode that takes over one of an older release has no parent. It ends as the child of a terminated upgrade does: it finishes a
// node that may be restarting, leaves any other to the upgrade that goes on, and uncordons both.

// hasRestarted reports whether a former run has restarted its node or its components. A config that needs a reboot is followed by a drain.
func hasRestarted(former temporalact.FormerRun) bool {
	return former.HasStarted("RebootNode", "UpgradeTalosWhole") || former.HasStarted("ApplyMachineConfig") && !former.HasStarted("DrainForWork")
}

// TakeoverLimit is how long such a run works on its node. Its group may need minutes to find its machines, and the node to reboot.
const TakeoverLimit = 15 * time.Minute

// limitTakeover cancels such a run after a while, since nobody would.
func limitTakeover(ctx workflow.Context) workflow.Context {
	if _, ok := runbook.TakenOver(ctx); !ok {
		return ctx
	}
	limited, cancel := workflow.WithCancel(ctx)
	workflow.GoNamed(ctx, "takeover", func(ctx workflow.Context) {
		_ = runbook.Sleep(ctx, TakeoverLimit, "leave the node to the upgrade") // an error is a cancellation, too
		cancel()
	})
	return limited
}

// takeOver returns the error of a cancellation unless the work has to be finished. A rollback is never repeated: it would boot the first slot again.
func (n *nodeUpgrade) takeOver(ctx workflow.Context) error {
	t, ok := runbook.TakenOver(ctx)
	if !ok {
		return nil
	}
	n.note, n.cordoned = t.String(), n.in.Work != api.WorkReplace
	former, err := n.ReadFormer(ctx, t, "")
	if err == nil && (!hasRestarted(former) || n.in.Work == api.WorkRollback) {
		return temporal.NewCanceledError()
	}
	return err
}
