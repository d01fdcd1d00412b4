package starter

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

// showDrift compares a cluster with its record. Differences are an error, except those of objects in Kubernetes, which
// controllers and people change for good reasons. What did not answer is an error, too.
func showDrift(ctx context.Context, a *cli.App, name string) error {
	d, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.CheckDrift, ops.ClusterQuery{Cluster: name})
	if err != nil {
		return err
	}
	if a.IsJSON() {
		err = a.PrintJSON(d)
	} else {
		err = show.PrintDriftReport(a.Out, d)
	}
	failing := slices.DeleteFunc(slices.Clone(d.Differences), func(x driftplan.Difference) bool { return x.Remedy == driftplan.RemedyReapply })
	if err != nil || len(failing)+len(d.Unknown) == 0 {
		return err
	}
	found := show.FoundText(len(failing), len(d.Unknown))
	if d.Running != nil {
		return report.FailRun("", "cluster %q has drifted: %s; %s is changing the cluster; watch it with: %s", name, found, d.Running.Type, remedy.Watch(name))
	}
	return report.FailRun("", "cluster %q has drifted: %s; see the remedies above", name, found)
}
