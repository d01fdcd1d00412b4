package ops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// lateWorker is a Temporal with a worker that names its workflow types after a delay.
type lateWorker struct {
	client.Client
	client.WorkflowRun
	identity string
	delay    time.Duration
	types    []string
	// refusal is Temporal's answer to the question.
	refusal error
	// unlisted is its answer to a request for the workers.
	unlisted error
	// events are those of the question's history.
	events []*history.HistoryEvent
}

func (w lateWorker) GetWorkflowHistory(context.Context, string, string, bool, enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	return &listedEvents{w.events}
}

type listedEvents struct{ left []*history.HistoryEvent }

func (l *listedEvents) HasNext() bool { return len(l.left) > 0 }

func (l *listedEvents) Next() (*history.HistoryEvent, error) {
	e := l.left[0]
	l.left = l.left[1:]
	return e, nil
}

func (w lateWorker) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	if w.unlisted != nil {
		return nil, w.unlisted
	}
	return &workflowservice.DescribeTaskQueueResponse{Pollers: []*taskqueue.PollerInfo{{Identity: w.identity, LastAccessTime: timestamppb.Now()}}}, nil
}

func (w lateWorker) ExecuteWorkflow(context.Context, client.StartWorkflowOptions, any, ...any) (client.WorkflowRun, error) {
	return w, w.refusal
}

func (w lateWorker) Get(ctx context.Context, out any) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(w.delay):
		*out.(*api.CheckAccountResult) = api.CheckAccountResult{Workflows: w.types}
		return nil
	}
}

// fadingTemporal lists its worker once, and then gives no answer.
type fadingTemporal struct {
	lateWorker
	asked bool
}

func (f *fadingTemporal) DescribeTaskQueue(ctx context.Context, q string, k enumspb.TaskQueueType,
) (*workflowservice.DescribeTaskQueueResponse, error) {
	if f.asked {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	f.asked = true
	return f.lateWorker.DescribeTaskQueue(ctx, q, k)
}

func TestSilentTemporalChoosesNoWorkflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fading := &fadingTemporal{lateWorker: lateWorker{identity: installation.Identity("ichor-worker", "s3://clusters"), types: api.LaterTypes}}
		if lack, err := New(runs.Opened{}).TaskQueue().WorkersLack(t.Context(), fading, api.TypeApplyCluster); lack || !fault.Is(err, fault.Unavailable) {
			t.Errorf("lack %v, error %v", lack, err)
		}
	})
}

// Commands take the way of older workers only after an answer. That of the first release is a failed workflow task.
func TestSilenceChoosesNoWorkflow(t *testing.T) {
	later := installation.Identity("ichor-worker", "s3://clusters")
	failed := []*history.HistoryEvent{{}, {Attributes: &history.HistoryEvent_WorkflowTaskFailedEventAttributes{
		WorkflowTaskFailedEventAttributes: &history.WorkflowTaskFailedEventAttributes{
			Cause: enumspb.WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE,
		},
	}}}
	for name, tc := range map[string]struct {
		worker lateWorker
		lack   bool
		want   fault.Kind
	}{
		"busy":          {worker: lateWorker{identity: later, delay: 3 * runs.WorkerAnswerTimeout, types: api.LaterTypes}},
		"silent":        {worker: lateWorker{identity: later, delay: time.Hour}, want: fault.Unavailable},
		"older":         {worker: lateWorker{identity: later}, lack: true},
		"not listed":    {worker: lateWorker{unlisted: serviceerror.NewUnavailable("away")}, want: fault.Unavailable},
		"not asked":     {worker: lateWorker{identity: "ichor-worker@host/1", refusal: serviceerror.NewUnavailable("away")}, want: fault.Unavailable},
		"first release": {worker: lateWorker{identity: "ichor-worker@host/1", delay: time.Hour, events: failed}, lack: true},
		"first, silent": {worker: lateWorker{identity: "ichor-worker@host/1", delay: time.Hour, events: failed[:1]}, want: fault.Unavailable},
		"later, broken": {worker: lateWorker{identity: later, delay: time.Hour, events: failed}, want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lack, err := New(runs.Opened{}).TaskQueue().WorkersLack(t.Context(), tc.worker, api.TypeApplyCluster)
				if lack != tc.lack || fault.KindOf(err) != tc.want {
					t.Errorf("lack %v, error %v", lack, err)
				}
			})
		})
	}
}
