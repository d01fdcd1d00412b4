package worker

import (
	"context"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/workflows/api"
)

// ownSignals sends the signals of all workflows as api.OwnMessage, since the receiver may run on a worker of another release.
type ownSignals struct {
	interceptor.WorkerInterceptorBase
}

func (*ownSignals) InterceptWorkflow(_ workflow.Context, next interceptor.WorkflowInboundInterceptor) interceptor.WorkflowInboundInterceptor {
	return &ownSignalsInbound{interceptor.WorkflowInboundInterceptorBase{Next: next}}
}

type ownSignalsInbound struct {
	interceptor.WorkflowInboundInterceptorBase
}

func (i *ownSignalsInbound) Init(next interceptor.WorkflowOutboundInterceptor) error {
	return i.Next.Init(&ownSignalsOutbound{interceptor.WorkflowOutboundInterceptorBase{Next: next}})
}

type ownSignalsOutbound struct {
	interceptor.WorkflowOutboundInterceptorBase
}

func (o *ownSignalsOutbound) SignalExternalWorkflow(ctx workflow.Context, id, runID, signal string, message any) workflow.Future {
	if message != nil {
		message = api.OwnMessage{Message: message}
	}
	return o.Next.SignalExternalWorkflow(ctx, id, runID, signal, message)
}

// signalWait sends the signals of activities as api.OwnMessage, too.
func signalWait(temporal client.Client) attempt.Signal {
	return func(ctx context.Context, workflowID, runID string, w api.Wait) error {
		return temporal.SignalWorkflow(ctx, workflowID, runID, api.SignalWait, api.OwnMessage{Message: w})
	}
}
