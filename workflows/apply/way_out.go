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
	known, stages := p.cluster.Resolved, p.planProgress.Plan.Stages
	if !p.planProgress.Plan.RaisesVersions() {
		return false
	}
	mixed := slices.ContainsFunc(p.cluster.Observed, func(n upgradeplan.UpgradeNode) bool { return n.IsAhead(stages[0].From) })
	return known.Record.VersionsAhead != (cluster.Components{}) || known.Upgrading || mixed && activities.IsUnfinished(known.Record)
}

// changedNodes are the nodes that are neither skipped, nor left out until their machines are replaced.
func (p *planner) changedNodes() []upgradeplan.UpgradeNode {
	return slices.DeleteFunc(slices.Clone(p.cluster.Observed), func(n upgradeplan.UpgradeNode) bool {
		return slices.Contains(p.state.Skipped, n.Machine) || p.cluster.IsLeftOut(n.Machine)
	})
}

// configsComeFirst reports whether the wanted configs may correct an unfinished upgrade, so that no further node gets its versions without them.
func (p *planner) configsComeFirst(ctx workflow.Context) (bool, error) {
	if !p.isUnderway() {
		return false, nil
	}
	first := p.planProgress.Plan.Stages[0].Stage
	if p.cluster.Resolved.ConfigChanged ||
		slices.ContainsFunc(p.state.Early, func(e upgradeplan.EarlyConfig) bool { return e.Wanted && e.Before == first.To }) {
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
		upgradeplan.EarlyStage(upgradeplan.EarlyConfig{}, first.From, activities.VersionsOf(p.cluster.Resolved.Record.Pinned)))
	if err != nil {
		return false, err
	}
	return p.cluster.AnyConfigDiffers(ctx, want.ForNodes(), suspects)
}

// fixUnderway cuts the plan for an upgrade that has broken nodes down to its first stage, if that may fix them: with other configs, or
// with a newer patch release. The other stages need a healthy cluster, and wait for a later plan.
func (p *planner) fixUnderway() bool {
	stages, nodes, rec := p.planProgress.Plan.Stages, p.changedNodes(), p.cluster.Resolved.Record
	if !p.isUnderway() || !slices.ContainsFunc(nodes, upgradeplan.UpgradeNode.Broken) && !slices.ContainsFunc(p.planProgress.Plan.Refusals, p.isAboutHealth) {
		return false
	}
	begun := plan.Versions{Talos: rec.Pinned.TalosVersion, Kubernetes: cmp.Or(rec.VersionsAhead.APIServer, rec.Pinned.KubernetesVersion)}
	if stages[0].Early == nil && !upgradeplan.PatchMayFix(stages[0].Stage, begun, nodes) {
		return false
	}
	p.state.Fix, p.state.FixFirst = upgradeplan.Corrects, upgradeplan.Corrects
	upgradeplan.BrokenFirst(stages[0].Nodes, p.cluster.Observed)
	if !p.planOnly {
		p.planProgress.Plan.Stages = stages[:1]
	}
	return true
}

// adviseWayOut adds to the refusals of an unhealthy cluster how to get out of its unfinished upgrade.
func (p *planner) adviseWayOut() {
	if !p.isUnderway() || !slices.ContainsFunc(p.planProgress.Plan.Refusals, p.isAboutHealth) {
		return
	}
	previous := p.planProgress.Plan.Stages[0].From.Talos
	for _, f := range p.cluster.Resolved.Record.Former.Images {
		if plan.Newer(previous, f.TalosVersion) && previous == p.cluster.Resolved.Record.Pinned.TalosVersion {
			previous = f.TalosVersion
		}
	}
	p.planProgress.Plan.Refusals = append(p.planProgress.Plan.Refusals, plan.Refusal{
		Field: "upgrade", Kind: plan.RefusedUnhealthy,
		Reason: "has not finished; " + string(upgradeplan.WayOut(p.name, p.cluster.Observed, previous, p.state.Begun)),
	})
}
