package temporal

import (
	"context"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	querypb "go.temporal.io/api/query/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/grpc"
)

// query is a query that waits for a worker's answer.
type query struct {
	run      *run
	question *querypb.WorkflowQuery
	token    string
	answer   *api.RespondQueryTaskCompletedRequest
}

// queryWorkflow asks a worker when the workflow has seen all that happened before the call.
func (c *connection) queryWorkflow(ctx context.Context, in *api.QueryWorkflowRequest) (*api.QueryWorkflowResponse, error) {
	r, err := c.find(in.GetExecution())
	if err != nil {
		return nil, err
	}
	if reject := in.GetQueryRejectCondition(); !r.open() && (reject == enumspb.QUERY_REJECT_CONDITION_NOT_OPEN ||
		reject == enumspb.QUERY_REJECT_CONDITION_NOT_COMPLETED_CLEANLY && r.status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED) {
		return &api.QueryWorkflowResponse{QueryRejected: &querypb.QueryRejected{Status: r.status}}, nil
	}
	known := int64(len(r.events))
	if err := c.await(ctx, func() bool { return r.task == nil && !r.delayed() || r.previousTask > known }); err != nil {
		return nil, err
	}
	if r.previousTask == 0 {
		return nil, serviceerror.NewWorkflowNotReady("Workflow execution closed before WorkflowTaskStarted event")
	}
	q := &query{run: r, question: in.GetQuery()}
	c.queries = append(c.queries, q)
	err = c.await(ctx, func() bool { return q.answer != nil })
	takeFirst(&c.queries, func(other *query) bool { return other == q })
	delete(c.started, q.token)
	switch {
	case err != nil:
		return nil, err
	case q.answer.GetCompletedType() != enumspb.QUERY_RESULT_TYPE_ANSWERED:
		return nil, serviceerror.NewQueryFailedWithFailure(q.answer.GetErrorMessage(), q.answer.GetFailure())
	}
	return &api.QueryWorkflowResponse{QueryResult: q.answer.GetQueryResult()}, nil
}

func (q *query) start(c *connection) *api.PollWorkflowTaskQueueResponse {
	q.token = c.token(q)
	q.run.bill(1)
	out := q.run.taskFor(q.token)
	out.Query = q.question
	if q.run.sticky == c {
		out.History.Events = nil
	}
	return out
}

func (c *connection) answerQuery(_ context.Context, in *api.RespondQueryTaskCompletedRequest) (*api.RespondQueryTaskCompletedResponse, error) {
	q, ok := c.started[string(in.GetTaskToken())].(*query)
	if !ok {
		return nil, serviceerror.NewNotFound("query task not found, or already expired")
	}
	q.answer = in
	return &api.RespondQueryTaskCompletedResponse{}, nil
}

// Pacing is for a client that polls. While no history grows, a query has the same answer, so from its third time it waits for news, for up
// to four seconds. The option must come before DialOption.
func (s *Server) Pacing() grpc.DialOption {
	const pause = 4 * time.Second
	c, known, asked := &connection{Server: s}, 0, map[string]int{}
	pace := func(ctx context.Context, question string) {
		if known != s.recorded {
			known, asked = s.recorded, map[string]int{}
		}
		end, limited := ctx.Deadline()
		if asked[question]++; asked[question] < 3 || limited && time.Until(end) < pause+time.Second/2 {
			return
		}
		asked = map[string]int{question: 2} // the other queries of this poll do not wait, too
		ctx, cancel := context.WithTimeout(ctx, pause)
		defer cancel()
		_ = c.await(ctx, func() bool { return known != s.recorded }) // the query follows anyway
	}
	return grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if q, is := in.(*api.QueryWorkflowRequest); is {
				s.change(func() { pace(ctx, q.GetExecution().GetWorkflowId()+" "+q.GetQuery().GetQueryType()) })
			}
			return next(ctx, method, in, out, cc, opts...)
		})
}
