package starter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// accountCheckTimeout limits the check of an account.
const accountCheckTimeout = time.Minute

// accountCheck is a worker's answer about an account.
type accountCheck struct {
	api.CheckAccountResult
	// Behind is how far the worker's clock is behind this one, negative when it is ahead. A difference
	// that may be the time of the call does not count.
	Behind time.Duration
	// id is the workflow that was asked, also if it has not answered.
	id string
}

// askAccount lets a worker check the account of a spec, or, without a name, return its time.
// Unavailable says that the account was not checked, and why.
func (q *taskQueue) askAccount(ctx context.Context, t client.Client, name string, spec cluster.Spec) (accountCheck, error) {
	return runAccountCheck(ctx, t, q.name(), api.CheckAccountInput{Name: name, Spec: spec})
}

// runAccountCheck runs the workflow CheckAccount and waits for its result.
func runAccountCheck(ctx context.Context, t client.Client, taskQueue string, in api.CheckAccountInput) (accountCheck, error) {
	name := in.Name
	const op = "ask the account"
	var out accountCheck
	if why := noWorkers(ctx, t, taskQueue); why != "" {
		return out, fault.New(fault.Unavailable, op, "%s", why)
	}
	ctx, cancel := context.WithTimeout(ctx, accountCheckTimeout)
	defer cancel()
	id, what := "cluster/"+name+"/check-", name+": check the account"
	if name == "" {
		id, what = "clock/", "read the worker's clock"
	}
	sent := time.Now()
	out.id = id + uuid.NewString()
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: out.id, TaskQueue: taskQueue, WorkflowExecutionTimeout: accountCheckTimeout, StaticSummary: what,
	}, api.TypeCheckAccount, in)
	if err != nil {
		return out, connect.CLI.Fault(op, err)
	}
	err = outcome(ctx, run, &out.CheckAccountResult)
	if ctx.Err() != nil && !errors.Is(ctx.Err(), context.Canceled) {
		return out, fault.New(fault.Unavailable, op, "no worker answered within %s; workers of an older version cannot check accounts, so upgrade ichor-worker",
			accountCheckTimeout)
	}
	if err != nil {
		return out, runFailure(err)
	}
	out.Behind = behind(sent, out.At, time.Now())
	return out, nil
}

// planDialTimeout is how long a plan waits for Temporal. It does not need the answer.
const planDialTimeout = 3 * time.Second

// planTemporal is how a plan gets to Temporal.
type planTemporal struct {
	offline bool
	// connected is the client of a command that acts on the plan, which must not lack answers because a second connection was late.
	connected client.Client
	// unreached is why Temporal has not answered before, so that the plans of a folder do not each wait for it.
	unreached error
}

// reach returns a client and what ends its use, or why Temporal is not asked.
func (r planTemporal) reach(ctx context.Context, a *app) (t client.Client, done func(), err error) {
	switch {
	case r.offline:
		return nil, nil, errors.New("--offline")
	case r.unreached != nil:
		return nil, nil, r.unreached
	case r.connected != nil:
		return r.connected, func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, planDialTimeout)
	defer cancel()
	if t, err = a.temporal.dial(ctx); err != nil {
		return nil, nil, err
	}
	return t, t.Close, nil
}

// askAccount adds to a plan what the account lacks.
func (p *planAnswer) askAccount(ctx context.Context, a *app, l loaded, via planTemporal) {
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.NotAsked = err.Error()
		return
	}
	defer done()
	if err := a.store.storePool(ctx, l); err != nil {
		p.NotAsked = err.Error()
		return
	}
	a.cfg.local.warnOfUnsaved(a.err, p.wanted.Spec)
	answer, err := a.queue.askAccount(ctx, t, p.Cluster, p.wanted.Spec)
	p.addAccount(p.wanted.Spec, answer.CheckAccountResult, err)
}

// refused reports whether the cloud refused the credentials, as opposed to an account that was not checked.
func refused(err error) bool {
	var ended *runError
	return errors.As(err, &ended) && slices.Contains([]fault.Kind{fault.Unauthorized, fault.NotFound, fault.Invalid}, ended.Kind)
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

// printLacks lists what the account lacks, beginning with what provisioning needs.
func printLacks(out io.Writer, lacks []cloud.AccountProblem) error {
	for _, part := range []struct {
		title string
		later bool
	}{{"Missing, and needed now", false}, {"Missing once groups grow to their max", true}} {
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		begun := false
		for _, l := range lacks {
			if l.Later != part.later {
				continue
			}
			if !begun {
				fmt.Fprintf(out, "\n%s:\n", part.title)
				begun = true
			}
			field := l.Field
			if field == "" {
				field = "the cluster"
			}
			fmt.Fprintf(w, "  %s\t%s\n", field, printable(l.Problem))
			if l.Remedy != "" {
				fmt.Fprintf(w, "  \t→ %s\n", printable(string(l.Remedy)))
			}
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// missingError is the error of a plan that cannot be carried out, nil when it can.
func missingError(lacks []cloud.AccountProblem) error {
	n := 0
	for _, l := range lacks {
		if !l.Later {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return &runError{
		Kind:    fault.Invalid,
		Message: fmt.Sprintf("the cluster cannot be created: %s missing", count(n, "requirement")+map[bool]string{true: " is", false: " are"}[n == 1]),
	}
}
