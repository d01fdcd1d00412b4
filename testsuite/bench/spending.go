package main

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/api/workflowservice/v1"
)

// spending is the product's use of Temporal and of the cloud's API during a measurement.
type spending struct {
	actions  int       // billable actions of Temporal Cloud
	beats    int       // those of them that are heartbeats
	requests []request // to the cloud's API
}

// meter measures spending from a moment on.
type meter struct {
	*system
	began      time.Time
	heartbeats int
}

func (s *system) startMeter(ctx context.Context) (meter, error) {
	sent, err := s.worker.heartbeats(ctx)
	return meter{s, time.Now(), sent}, err
}

// read returns the spending until the call.
func (m meter) read(ctx context.Context) (out spending, err error) {
	end := time.Now()
	sent, err := m.worker.heartbeats(ctx)
	if err != nil {
		return out, err
	}
	out.beats = sent - m.heartbeats
	out.actions = out.beats
	err = m.eachHistory(ctx, "", func(_ *workflowpb.WorkflowExecutionInfo, events []*historypb.HistoryEvent) error {
		for _, e := range events {
			if at := e.GetEventTime().AsTime(); at.Before(m.began) || at.After(end) {
				continue
			}
			out.actions += actionsOf(e)
		}
		return nil
	})
	if err != nil {
		return out, err
	}
	if err := m.Cloud(ctx, http.MethodGet, "/_devcloud/requests", nil, &out.requests); err != nil {
		return out, err
	}
	out.requests = slices.DeleteFunc(out.requests, func(r request) bool { return !byProduct(r) || r.Time.Before(m.began) || r.Time.After(end) })
	return out, nil
}

// eachHistory calls f with the history of every run of the workflows that a query finds.
func (s *system) eachHistory(ctx context.Context, query string, f func(*workflowpb.WorkflowExecutionInfo, []*historypb.HistoryEvent) error) error {
	var token []byte
	for {
		page, err := s.temporal.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, NextPageToken: token})
		if err != nil {
			return err
		}
		for _, e := range page.GetExecutions() {
			x := e.GetExecution()
			var events []*historypb.HistoryEvent
			for it := s.temporal.GetWorkflowHistory(ctx, x.GetWorkflowId(), x.GetRunId(), false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
				ev, err := it.Next()
				if err != nil {
					return err
				}
				events = append(events, ev)
			}
			if err := f(e, events); err != nil {
				return err
			}
		}
		if token = page.GetNextPageToken(); len(token) == 0 {
			return nil
		}
	}
}

// actionsOf counts the actions of an event by the rules of Temporal Cloud (docs.temporal.io/cloud/actions): every
// start of a workflow, attempt of an activity, timer, signal, update, and upsert of search attributes or memo.
// Heartbeats are actions, too, but no events.
func actionsOf(e *historypb.HistoryEvent) int {
	switch e.GetEventType() {
	case enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED:
		return int(e.GetActivityTaskStartedEventAttributes().GetAttempt())
	case enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED, enumspb.EVENT_TYPE_TIMER_STARTED, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED,
		enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED, enumspb.EVENT_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES,
		enumspb.EVENT_TYPE_WORKFLOW_PROPERTIES_MODIFIED:
		return 1
	default:
		return 0
	}
}

// controllerAgents are parts of the user agents of the clouds' own controllers: devcloud's simulator of the one for
// cloudscale.ch, and AWS' own, which uses the same SDK as the product.
var controllerAgents = []string{"cloudscale-cloud-controller-manager", " kubernetes/"}

// byProduct says whether a request to a cloud is the product's.
func byProduct(r request) bool {
	return !slices.ContainsFunc(controllerAgents, func(name string) bool { return strings.Contains(r.UserAgent, name) }) &&
		(strings.HasPrefix(r.Path, "/v1/") || strings.HasPrefix(r.Path, "/aws/"))
}
