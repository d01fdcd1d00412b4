package starter

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// showDrift compares a cluster with its record. Differences are an error, except those of objects in Kubernetes, which
// controllers and people change for good reasons. What did not answer is an error, too.
func showDrift(ctx context.Context, a *cli.App, name string) error {
	d, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations().CheckDrift, ops.ClusterQuery{Cluster: name})
	if err == nil && d.NodesOnly {
		d, err = nodesOnly(ctx, a, name)
	}
	if err != nil {
		return err
	}
	if a.IsJSON() {
		err = a.PrintJSON(d)
	} else {
		err = show.PrintDriftReport(a.Out, d)
	}
	failing := slices.DeleteFunc(slices.Clone(d.Differences), func(x driftplan.Difference) bool { return x.Remedy == driftplan.RemedyRestore })
	if err != nil || len(failing)+len(d.Unknown) == 0 {
		return err
	}
	found := show.FoundText(len(failing), len(d.Unknown))
	if d.Running != nil {
		return report.FailRun("", "cluster %q has drifted: %s; %s is changing the cluster; watch it with: %s", name, found, d.Running.Type, remedy.Watch(name))
	}
	return report.FailRun("", "cluster %q has drifted: %s; see the remedies above", name, found)
}

// nodesOnly compares the versions and machine configs of nodes, as workers of earlier releases can.
func nodesOnly(ctx context.Context, a *cli.App, name string) (ops.Drift, error) {
	t, rec, err := a.Store.DialRecord(ctx, name)
	if err != nil {
		return ops.Drift{}, err
	}
	defer t.Close()
	r, err := changecmd.PlanOnly(ctx, a, t, rec, api.UpgradeInput{Cluster: name})
	if err != nil && len(r.Nodes) == 0 {
		return ops.Drift{}, err
	}
	want := plan.Versions{Talos: rec.Pinned.TalosVersion, Schematic: rec.Pinned.Schematic, Kubernetes: rec.Pinned.KubernetesVersion}
	d := ops.DriftOf(name, want, r.Nodes)
	d.NodesOnly = true
	d.ReadRunning(ctx, t)
	for _, n := range r.Nodes {
		d.Differences = append(d.Differences, driftplan.NodeDrift(name, n, want)...)
		if n.Problem != "" {
			d.Unknown = append(d.Unknown, "node "+n.Name+": no answer: "+n.Problem)
		}
	}
	return d, nil
}
