package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepEarlier finishes what an upgrade has left that was stopped after it had changed the record.
const stepEarlier = "finish the last change"

// unfinished does what the record says is left to do, by this run or by an earlier one.
type unfinished struct {
	*scope
	manifests *manifests
	addons    *releases
	network   *network
}

// isDue reports whether the recorded spec demands something that no upgrade has confirmed.
func (u *unfinished) isDue(workflow.Context) bool {
	return len(u.Cluster.Resolved.Record.Pending) > 0
}

// comesFirst reports whether what is due comes before all else. Another spec tells the groups its own settings, and may replace a
// manifest that the cluster refuses. A corrective change begins with the nodes.
func (u *unfinished) comesFirst(ctx workflow.Context) bool {
	return !u.State.Begun && u.State.Fix == "" && !u.Cluster.Uncommitted() && u.isDue(ctx)
}

// leftBootstrap reports whether Talos' bootstrap manifests are still due: an earlier change has stopped at its last node, and this one
// had no stage that applied them.
func (u *unfinished) leftBootstrap(workflow.Context) bool {
	return u.Cluster.Resolved.Record.Pending.Has(cluster.WorkBootstrap)
}

// syncUnlessPruning applies them when no node has to change. If they are due and former manifests or addons have objects, it leaves that
// to finishBootstrap, unless this run has failed at their rollout: a resume tries that again before anything is deleted.
func (u *unfinished) syncUnlessPruning(ctx workflow.Context) error {
	if rec := u.Cluster.Resolved.Record; u.leftBootstrap(ctx) && !u.State.RolloutDue && len(rec.Former.Manifests)+len(rec.Former.Addons) > 0 {
		return nil
	}
	return u.manifests.syncBootstrapOnce(ctx)
}

// finishBootstrap applies them, and removes that from the record after their rollout. It follows manifests, addons and prunes, which
// may correct what keeps that rollout from ending.
func (u *unfinished) finishBootstrap(ctx workflow.Context) error {
	u.State.Begun = true
	if err := u.manifests.syncBootstrapOnce(ctx); err != nil {
		return err
	}
	return u.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{
		Done: activities.WorkUntil(cluster.WorkBootstrap), Unhealthy: upgradeplan.UnhealthyGroups(u.Cluster.Observed),
	})
}

// hasImages reports whether former images are still held. An upgrade that was stopped during its last node leaves no stage that
// would release them.
func (u *unfinished) hasImages(workflow.Context) bool {
	return len(u.Cluster.Resolved.Record.Former.Images) > 0
}

// finish does what is still due when everything else is as wanted.
func (u *unfinished) finish(ctx workflow.Context) error {
	done := u.Cluster.Resolved.Record.Pending
	if len(u.State.Skipped) > 0 { // the next upgrade replaces their machines
		done = activities.WorkBeforeNodes(u.Cluster.Resolved.Record)
	}
	return u.finishDue(ctx, done)
}

// finishEarlier tells all groups their recorded settings, since some may not know them, and does what else is due.
func (u *unfinished) finishEarlier(ctx workflow.Context) error {
	u.State.Begun = true
	if err := u.stages.ConfigureGroups(ctx, u.Cluster.Resolved.Record.SpecDigest); err != nil {
		return err
	}
	done := activities.WorkBeforeNodes(u.Cluster.Resolved.Record)
	if len(u.PlanProgress.Plan.Stages) > 0 { // if this run is stopped, too, only the record tells that nodes are left
		done = plan.Except(done, []cluster.Work{{Kind: cluster.WorkGroups}, {Kind: cluster.WorkDNSName}})
	}
	return u.finishDue(ctx, done)
}

// finishDue sets the Secrets and applies the manifests that no stage has applied, the ports and the addons, and removes what is done from
// the record.
func (u *unfinished) finishDue(ctx workflow.Context, done []cluster.Work) error {
	rec, run := u.Cluster.Resolved.Record, u.manifests
	before := cluster.Spec{Manifests: activities.AppliedManifests(rec), Secrets: activities.AppliedSecrets(rec)}
	for _, m := range rec.Spec.Manifests {
		if slices.Contains(run.applied, m.Name) && !slices.Contains(before.Manifests, m) {
			before.Manifests = append(before.Manifests, m)
		}
	}
	for _, k := range rec.Spec.Secrets {
		if slices.Contains(run.secrets, k) && !slices.Contains(before.Secrets, k) {
			before.Secrets = append(before.Secrets, k)
		}
	}
	if len(before.Manifests) < len(rec.Spec.Manifests) || len(before.Secrets) < len(rec.Spec.Secrets) {
		if err := runbook.Failed("manifests", u.manifests.apply(ctx, before)); err != nil {
			return err
		}
	}
	if err := u.network.followPorts(ctx); err != nil {
		return err
	}
	failed, err := u.addons.installAddons(ctx)
	if err != nil {
		return err
	}
	left := cluster.WorkOn(cluster.WorkAddon, failed...)
	if u.leftBootstrap(ctx) && !run.bootstrapSynced {
		left = slices.Concat(left, activities.WorkUntil(cluster.WorkBootstrap))
	}
	if rec.Pending.Has(cluster.WorkFirstNodes) {
		left = slices.Concat(left, activities.WorkUntil(cluster.WorkFirstNodes))
	}
	return u.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{
		Done: plan.Except(done, left), Pruned: run.covered, Unhealthy: upgradeplan.UnhealthyGroups(u.Cluster.Observed),
	})
}
