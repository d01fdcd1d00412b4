package apply

import (
	"cmp"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// isUnderway reports whether the plan continues an upgrade of versions that has reached nodes, and has not finished.
func (p *planner) isUnderway() bool {
	known, stages := p.Cluster.Resolved, p.PlanProgress.Plan.Stages
	if !p.PlanProgress.Plan.RaisesVersions() {
		return false
	}
	mixed := slices.ContainsFunc(p.Cluster.Observed, func(n upgradeplan.UpgradeNode) bool { return n.IsAhead(stages[0].From) })
	return known.Record.VersionsAhead != (cluster.Components{}) || known.Upgrading || mixed && activities.IsUnfinished(known.Record)
}

// changedNodes are the nodes that are neither skipped, nor left out until their machines are replaced.
func (p *planner) changedNodes() []upgradeplan.UpgradeNode {
	return slices.DeleteFunc(slices.Clone(p.Cluster.Observed), func(n upgradeplan.UpgradeNode) bool {
		return slices.Contains(p.State.Skipped, n.Machine) || p.Cluster.IsLeftOut(n.Machine)
	})
}

// configsComeFirst reports whether the wanted configs may correct an unfinished upgrade, so that no further node gets its versions without them.
func (p *planner) configsComeFirst(ctx workflow.Context) (bool, error) {
	if !p.isUnderway() {
		return false, nil
	}
	first := p.PlanProgress.Plan.Stages[0].Stage
	if p.Cluster.Resolved.ConfigChanged ||
		slices.ContainsFunc(p.State.Early, func(e upgradeplan.EarlyConfig) bool { return e.Wanted && e.Before == first.To }) {
		return true, nil
	}
	// A run may have ended after it had recorded a correction. Only a stage of Kubernetes would bring that along.
	suspects := slices.DeleteFunc(p.changedNodes(), func(n upgradeplan.UpgradeNode) bool {
		return n.ConfigSHA256 == n.WantSHA256 || !n.Broken() && first.Kind != upgradeplan.StageTalos
	})
	if len(suspects) == 0 {
		return false, nil
	}
	want, err := p.stages.ResolveStage(ctx,
		upgradeplan.EarlyStage(upgradeplan.EarlyConfig{}, first.From, activities.VersionsOf(p.Cluster.Resolved.Record.Pinned)))
	if err != nil {
		return false, err
	}
	return p.Cluster.AnyConfigDiffers(ctx, want.ForNodes(), suspects)
}

// fixUnderway cuts the plan for an upgrade that has broken nodes down to its first stage, if that may fix them: with other configs, or
// with a newer patch release. The other stages need a healthy cluster, and wait for a later plan.
func (p *planner) fixUnderway() bool {
	stages, nodes, rec := p.PlanProgress.Plan.Stages, p.changedNodes(), p.Cluster.Resolved.Record
	if !p.isUnderway() || !slices.ContainsFunc(nodes, upgradeplan.UpgradeNode.Broken) && !slices.ContainsFunc(p.PlanProgress.Plan.Refusals, p.isAboutHealth) {
		return false
	}
	begun := plan.Versions{Talos: rec.Pinned.TalosVersion, Kubernetes: cmp.Or(rec.VersionsAhead.APIServer, rec.Pinned.KubernetesVersion)}
	if stages[0].Early == nil && !upgradeplan.PatchMayFix(stages[0].Stage, begun, nodes) {
		return false
	}
	p.State.Fix, p.State.FixFirst = upgradeplan.Corrects, upgradeplan.Corrects
	upgradeplan.BrokenFirst(stages[0].Nodes, p.Cluster.Observed)
	if !p.PlanOnly {
		p.PlanProgress.Plan.Stages = stages[:1]
	}
	return true
}

// adviseWayOut adds to the refusals of an unhealthy cluster how to get out of its unfinished upgrade.
func (p *planner) adviseWayOut() {
	if !p.isUnderway() || !slices.ContainsFunc(p.PlanProgress.Plan.Refusals, p.isAboutHealth) {
		return
	}
	previous := p.PlanProgress.Plan.Stages[0].From.Talos
	for _, f := range p.Cluster.Resolved.Record.Former.Images {
		if plan.Newer(previous, f.TalosVersion) && previous == p.Cluster.Resolved.Record.Pinned.TalosVersion {
			previous = f.TalosVersion
		}
	}
	p.PlanProgress.Plan.Refusals = append(p.PlanProgress.Plan.Refusals, plan.Refusal{
		Field: "upgrade", Kind: plan.RefusedUnhealthy,
		Reason: "has not finished; " + string(upgradeplan.WayOut(p.name, p.Cluster.Observed, previous, p.State.Begun)),
	})
}
