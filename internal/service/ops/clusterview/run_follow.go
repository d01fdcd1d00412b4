package clusterview

import (
	"context"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// ProgressQuery returns the query for the progress of a run.
func ProgressQuery(c client.Client, name, kind, runID string) func(context.Context) (api.Progress, error) {
	if kind == api.TypeRollingUpgrade || kind == api.TypeApplyCluster {
		// It may continue in a new run, which is the latest under the lock.
		return func(ctx context.Context) (api.Progress, error) { return upgradeProgress(ctx, c, name) }
	}
	if kind == api.TypeRotateSecrets { // it may continue in a new run, too
		runID = ""
	}
	return func(ctx context.Context) (api.Progress, error) {
		p, err := runs.ProgressOf(ctx, c, name, runID)
		p.Nodes = displayPhases(p.Nodes)
		return p, err
	}
}
