package ops

import (
	"context"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// PollEvery is how often a run is asked for its progress. A query costs the
	// worker about 2 ms and writes no history.
	PollEvery = 500 * time.Millisecond
	// NoAnswerAfter is the time without an answer after which a notice is shown.
	NoAnswerAfter = 10 * time.Second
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
		p, err := ProgressOf(ctx, c, name, runID)
		p.Nodes = displayPhases(p.Nodes)
		return p, err
	}
}
