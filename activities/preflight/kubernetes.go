package preflight

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// kubernetes checks what the Kubernetes API reports: removed APIs, disruption budgets, the
// autoscaler and health gates.
func (c *findings) kubernetes(ctx context.Context) {
	api, _, err := c.Kube.API(ctx, c.in.Ref)
	if err != nil {
		c.unhealthy("kubernetes", "cannot be reached: %v; check that a control plane runs and that the worker reaches the cluster's endpoint", err)
		return
	}
	if c.in.OnlyNodes {
		c.budgets(ctx, api)
		return
	}
	c.removedAPIs(ctx, api)
	c.budgets(ctx, api)
	c.autoscaler(ctx, api)
	for _, g := range c.in.Strategy.Gates {
		if err := c.Kube.GateHolds(ctx, api, c.in.Ref, g); err != nil {
			c.unhealthy(GateField(g), "is failing: %v; the upgrade would stop at its first node, so fix what the gate checks, or change the gate",
				err)
		}
	}
}

// removedAPIs checks each Kubernetes minor on the way.
func (c *findings) removedAPIs(ctx context.Context, api activities.KubeAPI) {
	for _, s := range c.in.Stages {
		if s.Kind != upgradeplan.StageKubernetes || cluster.MinorOf(s.From.Kubernetes) == cluster.MinorOf(s.To.Kubernetes) {
			continue
		}
		found, err := api.RemovedAPIs(ctx, s.From.Kubernetes, s.To.Kubernetes)
		if err != nil {
			c.unhealthy("kubernetes", "the uses of APIs that %s has removed cannot be listed: %v; try again", s.To.Kubernetes, err)
		}
		c.out.Problems = append(c.out.Problems, found...)
	}
}

// budgets reports disruption budgets that allow no eviction: as problems if they certainly hold a node
// that the upgrade drains, else as warnings.
func (c *findings) budgets(ctx context.Context, api activities.KubeAPI) {
	found, err := api.StuckBudgets(ctx)
	if err != nil {
		c.unhealthy("kubernetes", "the disruption budgets cannot be read: %v; try again", err)
		return
	}
	drains := func(node string) bool {
		if c.in.Drained == nil {
			return slices.ContainsFunc(c.in.Stages, upgradeplan.Stage.Drains)
		}
		return slices.Contains(c.in.Drained, node)
	}
	getsNoNode := func() bool { // a replacement comes before the drain
		version, err := api.AutoscalerVersion(ctx)
		return err == nil && version == "" && !slices.ContainsFunc(c.in.Strategy.Groups, func(g cluster.GroupStrategy) bool { return g.Surge > 0 }) &&
			slices.ContainsFunc(c.in.Stages, func(s upgradeplan.Stage) bool { return s.Kind == upgradeplan.StageTalos })
	}
	for _, b := range found {
		if slices.ContainsFunc(b.Nodes, drains) && (!b.NeedsNode || getsNoNode()) {
			c.out.Problems = append(c.out.Problems, b.Refusal)
		} else {
			c.out.Warnings = append(c.out.Warnings, b.Refusal)
		}
	}
}

// autoscaler checks that the Cluster Autoscaler has the minor version of the cluster: it simulates the
// scheduler of the Kubernetes version that it was built from.
func (c *findings) autoscaler(ctx context.Context, api activities.KubeAPI) {
	if slices.ContainsFunc(c.rec.Spec.Addons, func(a cluster.Addon) bool { return a.Rendered.Preset == preset.Autoscaler }) {
		return // it follows
	}
	version, err := api.AutoscalerVersion(ctx)
	if err != nil {
		c.warning("autoscaler", "its version cannot be read: %v; check that it is made for the new Kubernetes", err)
		return
	}
	target := c.in.Last.Pinned.KubernetesVersion
	if version != "" && cluster.MinorOf(version) != cluster.MinorOf(target) {
		c.warning("autoscaler", "runs %s and is made for Kubernetes %s; upgrade it to a %s after the cluster", version, cluster.MinorOf(version),
			cluster.MinorOf(target))
	}
}

// GateField is the field of the refusal for a health gate.
func GateField(g upgradeplan.Gate) string { return "gate " + g.Name }
