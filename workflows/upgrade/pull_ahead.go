package upgrade

import (
	"slices"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// pullAhead lets the nodes whose turn comes next pull their installer while others are in progress. Nothing waits for
// these pulls, and each is tried once: in its turn a node pulls what it lacks, and reports a failure.
func (r *rollout) pullAhead(ctx workflow.Context, want wire.PinnedStage, work api.NodeWork) {
	if work != api.WorkTalos || r.State.Paused || ctx.Err() != nil {
		return
	}
	targets := r.Cluster.Targets(nil)
	for _, id := range upgradeplan.NextInLine(r.items(), *r.Strategy) {
		n := r.PlanProgress.findNode(id)
		at := slices.IndexFunc(targets, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == id })
		if n.pulled || at < 0 || r.replaces(n.Group) || !installsApart(n.observed.Talos) {
			continue
		}
		n.pulled = true
		opts := r.Book.Waiting("pull the installer on "+n.Name+" before its turn", r.Book.Timing().Image)
		opts.RetryPolicy = &temporal.RetryPolicy{MaximumAttempts: 1}
		workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, opts), runbook.A.Talos.PullImage, talosact.PullImageInput{
			NodeWorkInput: activities.NodeWorkInput{Ref: r.Book.Ref(), Target: targets[at]},
			Image:         want.Pinned.ForNode(n.Group, n.Name).InstallerImage, Space: live.SystemImage,
		})
	}
}
