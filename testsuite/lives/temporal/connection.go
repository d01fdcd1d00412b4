package temporal

import (
	"context"
	"path"
	"time"

	namespacepb "go.temporal.io/api/namespace/v1"
	"go.temporal.io/api/serviceerror"
	taskqueuepb "go.temporal.io/api/taskqueue/v1"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// errCut answers the calls of a killed worker. The SDK must not repeat them: it would sleep with a mutex, and simulated time
// stands still while another goroutine waits for that.
var errCut = serviceerror.NewCanceled("the connection is closed")

// connection is the server as one client, with at most one worker, sees it.
type connection struct {
	*Server
	cut bool

	identity, queue string    // of the worker, from its first poll
	left            time.Time // when the worker stopped to take tasks

	padded  string // the id of a workflow
	padding int64
}

type handler func(c *connection, ctx context.Context, in proto.Message) (proto.Message, error)

func handle[In, Out proto.Message](f func(*connection, context.Context, In) (Out, error)) handler {
	return func(c *connection, ctx context.Context, in proto.Message) (proto.Message, error) {
		return f(c, ctx, in.(In))
	}
}

var handlers = map[string]handler{
	"GetSystemInfo":     handle((*connection).systemInfo),
	"DescribeNamespace": handle((*connection).describeNamespace),
	"DescribeTaskQueue": handle((*connection).describeTaskQueue),
	"ShutdownWorker":    handle((*connection).shutdownWorker),

	"StartWorkflowExecution":             handle((*connection).startWorkflow),
	"SignalWithStartWorkflowExecution":   handle((*connection).signalWithStart),
	"SignalWorkflowExecution":            handle((*connection).signalWorkflow),
	"RequestCancelWorkflowExecution":     handle((*connection).cancelWorkflow),
	"TerminateWorkflowExecution":         handle((*connection).terminateWorkflow),
	"UpdateWorkflowExecution":            handle((*connection).updateWorkflow),
	"PollWorkflowExecutionUpdate":        handle((*connection).pollUpdate),
	"QueryWorkflow":                      handle((*connection).queryWorkflow),
	"DescribeWorkflowExecution":          handle((*connection).describeWorkflow),
	"GetWorkflowExecutionHistory":        handle((*connection).history),
	"GetWorkflowExecutionHistoryReverse": handle((*connection).historyReverse),
	"ListWorkflowExecutions":             handle((*connection).listWorkflows),

	"PollWorkflowTaskQueue":        handle((*connection).pollWorkflowTask),
	"RespondWorkflowTaskCompleted": handle((*connection).completeWorkflowTask),
	"RespondWorkflowTaskFailed":    handle((*connection).failWorkflowTask),
	"RespondQueryTaskCompleted":    handle((*connection).answerQuery),

	"PollActivityTaskQueue":        handle((*connection).pollActivity),
	"RecordActivityTaskHeartbeat":  handle((*connection).heartbeat),
	"RespondActivityTaskCompleted": handle((*connection).completeActivity),
	"RespondActivityTaskFailed":    handle((*connection).failActivity),
	"RespondActivityTaskCanceled":  handle((*connection).confirmCancel),

	"RespondActivityTaskCompletedById": handle((*connection).completeActivityByID),

	"CreateSchedule":   handle((*connection).createSchedule),
	"DescribeSchedule": handle((*connection).describeSchedule),
	"UpdateSchedule":   handle((*connection).updateSchedule),
	"PatchSchedule":    handle((*connection).patchSchedule),
	"DeleteSchedule":   handle((*connection).deleteSchedule),
}

func (s *Server) connect() *connection {
	c := &connection{Server: s}
	s.change(func() { s.connections = append(s.connections, c) })
	return c
}

// serve is a gRPC interceptor that answers a call instead of sending it. Request and answer are copied, since the SDK changes them.
func (c *connection) serve(ctx context.Context, method string, in, out any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	var err error
	c.change(func() {
		var answer proto.Message
		switch h := handlers[path.Base(method)]; {
		case c.cut || c.ended:
			err = errCut
		case ctx.Err() != nil:
			err = ctx.Err()
		case h == nil:
			err = c.unsupported("the call %s", method)
		default:
			if answer, err = h(c, ctx, proto.Clone(in.(proto.Message))); err == nil {
				proto.Merge(out.(proto.Message), answer)
			}
		}
	})
	return serviceerror.ToStatus(err).Err()
}

// poll waits until take has found a task for the worker. It outlasts the deadline of the call, which the SDK does not notice.
func (c *connection) poll(identity, queue string, take func() bool) error {
	c.identity, c.queue = identity, queue
	return c.await(context.Background(), func() bool { return c.left.IsZero() && take() })
}

// leave ends the worker's turn for tasks.
func (c *connection) leave() {
	if c.left.IsZero() {
		c.left = time.Now()
	}
}

func (c *connection) shutdownWorker(context.Context, *api.ShutdownWorkerRequest) (*api.ShutdownWorkerResponse, error) {
	c.leave()
	return &api.ShutdownWorkerResponse{}, nil
}

func (c *connection) describeTaskQueue(_ context.Context, in *api.DescribeTaskQueueRequest) (*api.DescribeTaskQueueResponse, error) {
	out := &api.DescribeTaskQueueResponse{}
	for _, w := range c.connections {
		seen := w.left
		if seen.IsZero() {
			seen = time.Now()
		}
		if w.queue == in.GetTaskQueue().GetName() && time.Since(seen) < pollerMemory {
			out.Pollers = append(out.Pollers, &taskqueuepb.PollerInfo{Identity: w.identity, LastAccessTime: timestamppb.New(seen)})
		}
	}
	return out, nil
}

func (*connection) systemInfo(context.Context, *api.GetSystemInfoRequest) (*api.GetSystemInfoResponse, error) {
	return &api.GetSystemInfoResponse{Capabilities: &api.GetSystemInfoResponse_Capabilities{
		SignalAndQueryHeader: true, InternalErrorDifferentiation: true, ActivityFailureIncludeHeartbeat: true, SupportsSchedules: true,
		EncodedFailureAttributes: true, UpsertMemo: true, SdkMetadata: true,
	}}, nil
}

func (c *connection) describeNamespace(_ context.Context, in *api.DescribeNamespaceRequest) (*api.DescribeNamespaceResponse, error) {
	return &api.DescribeNamespaceResponse{NamespaceInfo: &namespacepb.NamespaceInfo{
		Name:         in.GetNamespace(),
		Id:           c.id,
		Capabilities: &namespacepb.NamespaceInfo_Capabilities{SyncUpdate: true, AsyncUpdate: true},
		Limits:       &namespacepb.NamespaceInfo_Limits{BlobSizeLimitError: maxPayload, MemoSizeLimitError: maxPayload}, // the worker enforces them
	}}, nil
}
