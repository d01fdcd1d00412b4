// Package takeover replaces the runs of releases that workers no longer replay. One request to Temporal terminates such a run and starts
// another with its id and its input, so a worker that is killed leaves one or the other. The new run reads what it needs from the memo
// and the history of the old one; see runbook.TakenOver.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"google.golang.org/grpc"
)

const (
	// searchLimit limits the attempts to search before the worker polls. Clusters need a worker also while Temporal cannot list workflows.
	searchLimit = time.Minute
	// firstPause is the time until the second search. The pauses double while there is nothing to take over.
	firstPause = time.Minute
)

// Runs finds the older runs of a task queue, and takes them over.
type Runs struct {
	Temporal  client.Client
	Namespace string
	Queue     string
	// Identity is that of the worker. Payloads is its data converter, or nil.
	Identity string
	Payloads converter.DataConverter
	Log      *slog.Logger

	// held has the ids of the older runs that were found.
	held sync.Map
}

// Start searches for older runs with the worker's client, and must be called before the worker polls. It takes them over in the
// background, and searches again until stop is called: a list may lack a run, and an older worker may begin another.
func (r *Runs) Start(ctx context.Context, temporal client.Client, opts client.Options) (stop func()) {
	r.Temporal, r.Namespace, r.Identity, r.Payloads = temporal, opts.Namespace, opts.Identity, opts.DataConverter
	ctx, cancel := context.WithCancel(ctx)
	limited, done := context.WithTimeout(ctx, searchLimit)
	found, err := r.find(limited)
	for err != nil && sleep(limited, askAgain) {
		found, err = r.find(limited)
	}
	done()
	var running sync.WaitGroup
	running.Go(func() {
		for pause := firstPause; ; pause *= 2 {
			if len(found) > 0 {
				r.Log.Info("workflows of an older release wait for their takeover until no other version of the worker polls", "workflows", len(found))
				if err = r.awaitOtherWorkers(ctx); err == nil {
					err = r.TakeOver(ctx)
				}
				pause = firstPause
			}
			if err != nil && ctx.Err() == nil {
				r.Log.Warn("workflows of an older release may not be taken over yet", "error", err, "retryIn", pause)
			}
			if !sleep(ctx, pause) {
				return
			}
			found, err = r.find(ctx)
		}
	})
	return func() { cancel(); running.Wait() }
}

// TakeOver takes over all older runs now. One that fails does not stop the others.
func (r *Runs) TakeOver(ctx context.Context) error {
	found, failed := r.find(ctx)
	for _, run := range found {
		if err := r.replace(ctx, run); err != nil {
			failed = errors.Join(failed, fmt.Errorf("take over %s: %w", run.id, err))
		}
	}
	return failed
}

// sleep reports whether the time has passed before the context ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Hold is the interceptor of the worker's connection that drops the workflow tasks of older runs. Temporal hands them out again, also to an
// older worker. A replay compares only the kinds of commands, so such a run might go on with the results of other activities.
func (r *Runs) Hold(ctx context.Context, method string, request, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, request, reply, cc, opts...)
	if task, ok := reply.(*workflowservice.PollWorkflowTaskQueueResponse); ok {
		if _, held := r.held.Load(task.GetWorkflowExecution().GetRunId()); held {
			task.Reset()
		}
	}
	return err
}
