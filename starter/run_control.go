package starter

import (
	"context"
	"errors"
	"fmt"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// runControl starts runs under the lock of a cluster, follows and cancels them, and sends requests to workflows.
type runControl struct {
	ui       *console
	temporal *connection
	queue    *taskQueue
}

// start starts a workflow under the cluster's lock. It fails with Conflict if another run holds the lock.
func (rc *runControl) start(ctx context.Context, c client.Client, name, kind, summary, details string, attributes []temporal.SearchAttributeUpdate,
	in any,
) (client.WorkflowRun, error) {
	if err := rc.queue.refuseMistaken(ctx, c, name); err != nil {
		return nil, err
	}
	attributes = append(attributes, api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("lifecycle"))
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: rc.queue.name(),
		WorkflowIDConflictPolicy:                 enumspb.WORKFLOW_ID_CONFLICT_POLICY_FAIL,
		WorkflowIDReusePolicy:                    enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		WorkflowExecutionErrorWhenAlreadyStarted: true,
		TypedSearchAttributes:                    temporal.NewSearchAttributes(attributes...),
		StaticSummary:                            summary,
		StaticDetails:                            details,
	}, kind, in)
	var started *serviceerror.WorkflowExecutionAlreadyStarted
	switch {
	case err == nil:
		return run, nil
	case errors.As(err, &started):
		return nil, rc.locked(ctx, c, name, started.RunId)
	case connect.Code(err) == codes.DeadlineExceeded, connect.Code(err) == codes.Unavailable:
		return nil, fmt.Errorf("%w; the run may have started anyway, see: %s", connect.CLI.Fault("start "+kind, err), remedy.Watch(name))
	}
	return nil, connect.CLI.Fault("start "+kind, err)
}

// locked returns the error for a held lock. It names the run that holds it, if that is known.
func (rc *runControl) locked(ctx context.Context, c client.Client, name, runID string) error {
	if s := rc.queue.strandedRun(ctx, c, cluster.LifecycleID(name)); s != nil {
		return fault.New(fault.Conflict, "lock cluster "+name, "run %s holds the lock: %s", s.runID, printable(s.problem().String()))
	}
	who := "another run"
	if l, err := describe(ctx, c, name); err == nil && l != nil && l.RunID == runID {
		who = fmt.Sprintf("%s, running since %s,", l.Type, l.Started.Local().Format(time.DateTime))
	}
	var blocked remedy.Remedy
	if s, err := upgradeOf(ctx, c, name, ""); err == nil && s.Blocked != "" {
		blocked = "; it is blocked; stop it at a safe point with: " + remedy.Cancel(name)
	} else if err == nil && s.OnlyWaits() {
		blocked = "; it is waiting; stop it with: " + remedy.Cancel(name)
	}
	return fault.New(fault.Conflict, "lock cluster "+name,
		"%s holds the lock (workflow %s, run %s); watch it with: %s%s", who, cluster.LifecycleID(name), runID, remedy.Watch(name), blocked)
}

// checkUnlocked refuses early when another run holds the cluster's lock; the start would
// refuse it, too.
func (rc *runControl) checkUnlocked(ctx context.Context, t client.Client, name string) error {
	l, err := describe(ctx, t, name)
	if err != nil || l == nil || !l.Running {
		return err
	}
	return rc.locked(ctx, t, name, l.RunID)
}
