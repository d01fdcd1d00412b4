package runs

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// accountCheckTimeout limits the check of an account.
const accountCheckTimeout = time.Minute

// AccountCheck is a worker's answer about an account.
type AccountCheck struct {
	api.CheckAccountResult
	// Behind is how far the worker's clock is behind this one, negative when it is ahead. A difference
	// that may be the time of the call does not count.
	Behind time.Duration
}

// AskAccount lets a worker check the account of a spec, or, without a name, return its time.
// Unavailable says that the account was not checked, and why.
func (q *TaskQueue) AskAccount(ctx context.Context, t client.Client, name string, spec cluster.Spec) (AccountCheck, error) {
	return RunAccountCheck(ctx, t, q.Name(), api.CheckAccountInput{Name: name, Spec: spec})
}

// RunAccountCheck runs the workflow CheckAccount and waits for its result.
func RunAccountCheck(ctx context.Context, t client.Client, taskQueue string, in api.CheckAccountInput) (AccountCheck, error) {
	name := in.Name
	const op = "ask the account"
	var out AccountCheck
	if why := NoWorkers(ctx, t, taskQueue); why != "" {
		return out, fault.New(fault.Unavailable, op, "%s", why)
	}
	ctx, cancel := context.WithTimeout(ctx, accountCheckTimeout)
	defer cancel()
	id, what := "cluster/"+name+"/check-", name+": check the account"
	if name == "" {
		id, what = "clock/", "read the worker's clock"
	}
	sent := time.Now()
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: id + uuid.NewString(), TaskQueue: taskQueue, WorkflowExecutionTimeout: accountCheckTimeout, StaticSummary: what,
	}, api.TypeCheckAccount, in)
	if err != nil {
		return out, connect.CLI.Fault(op, err)
	}
	err = AwaitOutcome(ctx, run, &out.CheckAccountResult)
	if ctx.Err() != nil && !errors.Is(ctx.Err(), context.Canceled) {
		return out, fault.New(fault.Unavailable, op, "no worker answered within %s; check that ichor-worker runs", accountCheckTimeout)
	}
	if err != nil {
		return out, report.RunFailure(err)
	}
	out.Behind = behind(sent, out.At, time.Now())
	return out, nil
}

// behind returns how far another clock is behind this one. Its time at was read between sent and received.
func behind(sent, at, received time.Time) time.Duration {
	switch {
	case at.Before(sent):
		return sent.Sub(at)
	case at.After(received):
		return received.Sub(at)
	}
	return 0
}
