package stack

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
)

// workflows describes the workflows that have not completed, for the output of a test that failed. An activity that
// polls logs nothing, and says what it waits for in its heartbeat alone.
func (s *Stack) workflows() string {
	if s.temporal == nil || !s.temporal.Running() {
		return "Temporal does not run"
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c, err := s.Dial(ctx)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	list, err := c.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		Query: "ExecutionStatus != 'Completed' AND ExecutionStatus != 'ContinuedAsNew'", PageSize: 50,
	})
	if err != nil {
		return err.Error()
	}
	var b strings.Builder
	for _, w := range list.GetExecutions() {
		id, run := w.GetExecution().GetWorkflowId(), w.GetExecution().GetRunId()
		fmt.Fprintf(&b, "%s %s: %s\n%s", w.GetType().GetName(), id, w.GetStatus(), pending(ctx, c, id, run))
	}
	return b.String()
}

func pending(ctx context.Context, c client.Client, id, run string) string {
	d, err := c.DescribeWorkflowExecution(ctx, id, run)
	if err != nil {
		return fmt.Sprintf("  %v\n", err)
	}
	var b strings.Builder
	for _, a := range d.GetPendingActivities() {
		fmt.Fprintf(&b, "  %s %s, attempt %d\n", a.GetActivityType().GetName(), a.GetState(), a.GetAttempt())
		for _, p := range a.GetHeartbeatDetails().GetPayloads() {
			fmt.Fprintf(&b, "    heartbeat: %s\n", p.GetData())
		}
		if f := a.GetLastFailure(); f != nil {
			fmt.Fprintf(&b, "    last failure: %s\n", f.GetMessage())
		}
	}
	return b.String()
}
