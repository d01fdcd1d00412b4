package changecmd

import (
	"context"
	"errors"
	"fmt"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/plancmd"
)

// checkIdle is checkUnlocked, but accepts a run that another file may supersede. It returns that run, or nil if none runs.
func checkIdle(ctx context.Context, rc *cli.RunControl, t client.Client, name string) (*runs.Lifecycle, error) {
	run, err := runs.DescribeRun(ctx, t, name)
	if err != nil || run == nil || !run.Running {
		return nil, err
	}
	if plancmd.IdleChange(ctx, rc.Temporal, t, name, run) == nil {
		return nil, rc.Queue.Locked(ctx, t, name, run.RunID)
	}
	return run, nil
}

// supersede cancels the run that a confirmed plan names, and waits for its end. A run that has gone on since the plan is left alone.
func supersede(ctx context.Context, rc *cli.RunControl, t client.Client, p plancmd.Plan) error {
	name, id := p.Cluster, cluster.LifecycleID(p.Cluster)
	run, err := checkIdle(ctx, rc, t, name)
	switch {
	case err != nil || run == nil:
		return err
	case run.RunID != p.Supersedes:
		return rc.Queue.Locked(ctx, t, name, run.RunID)
	}
	entry := audit.Entry{Action: access.Cancel, Cluster: name, Detail: run.Type + ", for another spec"}
	if err := rc.Installed.Trail.DoRun(ctx, entry, func() (audit.Run, error) {
		err := t.CancelWorkflow(ctx, id, run.RunID)
		if runs.Ended(err) {
			err = nil
		}
		return audit.Run{WorkflowID: id, RunID: run.RunID}, connect.CLI.Fault("cancel "+run.Type, err)
	}); err != nil {
		return err
	}
	fmt.Fprintf(rc.UI.Err, "Canceling %s (run %s): %s.\n", run.Type, run.RunID, ops.CancelEffects[run.RunsAs()])
	ending := singleRun{t.GetWorkflow(ctx, id, run.RunID)}
	err = cli.WatchRun(ctx, clusterview.ProgressQuery(t, name, run.Type, run.RunID), ending, nil, &cli.QuietView{Out: rc.UI.Err}, rc.Queue.Watching(t, id))
	if ctx.Err() != nil {
		fmt.Fprintf(rc.UI.Err, "\nStopped waiting; the run ends at its next safe point, and %s is not applied. Run the command again.\n", rc.UI.SpecName())
		return report.InterruptedError{}
	}
	if _, failed := errors.AsType[*report.RunError](err); err != nil && !failed {
		return err
	}
	return rc.Queue.CheckUnlocked(ctx, t, name)
}

// singleRun ends with its run, also if the workflow continues in a new one, which has got no cancellation.
type singleRun struct{ client.WorkflowRun }

// Get implements client.WorkflowRun.
func (r singleRun) Get(ctx context.Context, result any) error {
	return r.GetWithOptions(ctx, result, client.WorkflowRunGetOptions{DisableFollowingRuns: true})
}
