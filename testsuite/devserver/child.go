package devserver

import (
	"context"
	"time"

	"github.com/google/uuid"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// StartChild starts a workflow as the child of one that ends at once. Ichor's workflows believe the input of a parent, so a test
// can give them any settings and state. The options name its id and task queue.
func StartChild(ctx context.Context, c client.Client, options workflow.ChildWorkflowOptions, kind string, input any) error {
	const parent = "Parent"
	queue := "parent-" + uuid.NewString()
	options.ParentClosePolicy = enumspb.PARENT_CLOSE_POLICY_ABANDON
	w := worker.New(c, queue, worker.Options{LocalActivityWorkerOnly: true, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
		return workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, options), kind, input).GetChildWorkflowExecution().Get(ctx, nil)
	}, workflow.RegisterOptions{Name: parent})
	if err := w.Start(); err != nil {
		return err
	}
	defer w.Stop()
	run, err := c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: queue, TaskQueue: queue}, parent)
	if err != nil {
		return err
	}
	return run.Get(ctx, nil)
}
