package clusterview

import (
	"context"
	"sync"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// describedOnce is a client for one list of clusters. It describes each workflow and each task queue once: the checks of a cluster ask
// for the same workflows, and those of all clusters for the same task queue.
type describedOnce struct {
	client.Client
	answers sync.Map
}

// DescribeWorkflowExecution implements client.Client.
func (c *describedOnce) DescribeWorkflowExecution(ctx context.Context, id, runID string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return askOnce(&c.answers, [2]any{id, runID}, func() (*workflowservice.DescribeWorkflowExecutionResponse, error) {
		return c.Client.DescribeWorkflowExecution(ctx, id, runID)
	})
}

// DescribeTaskQueue implements client.Client.
func (c *describedOnce) DescribeTaskQueue(ctx context.Context, queue string, kind enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	return askOnce(&c.answers, [2]any{queue, kind}, func() (*workflowservice.DescribeTaskQueueResponse, error) {
		return c.Client.DescribeTaskQueue(ctx, queue, kind)
	})
}

// sharedAnswer is the result of a call, once done is closed.
type sharedAnswer[T any] struct {
	done  chan struct{}
	value T
	err   error
}

// askOnce returns the answer of the first call with a key. A failed one is forgotten, so that it spoils no later row.
func askOnce[T any](answers *sync.Map, key any, ask func() (T, error)) (T, error) {
	stored, asked := answers.LoadOrStore(key, &sharedAnswer[T]{done: make(chan struct{})})
	a, _ := stored.(*sharedAnswer[T]) // the keys of different calls differ
	if !asked {
		if a.value, a.err = ask(); a.err != nil && !runs.Ended(a.err) {
			answers.Delete(key)
		}
		close(a.done)
	}
	<-a.done
	return a.value, a.err
}
