package main

import (
	"context"
	"errors"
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
	queries  int       // the worker's, which are not among the actions
	requests []request // to the cloud's API
	// byType has the actions in histories, by the type of the workflow.
	byType map[string]int
}

// meter measures spending from a moment on.
type meter struct {
	*system
	began          time.Time
	beats, queries int
}

// sent returns how many heartbeats and queries the worker has sent. The SDK holds most heartbeats back, and these cost nothing.
func (s *system) sent(ctx context.Context) (beats, queries int, _ error) {
	beats, errBeats := s.worker.requests(ctx, "RecordActivityTaskHeartbeat")
	queries, errQueries := s.worker.requests(ctx, "QueryWorkflow")
	return beats, queries, errors.Join(errBeats, errQueries)
}

func (s *system) startMeter(ctx context.Context) (meter, error) {
	beats, queries, err := s.sent(ctx)
	return meter{s, time.Now(), beats, queries}, err
}

// read returns the spending until the call.
func (m meter) read(ctx context.Context) (out spending, err error) {
	end := time.Now()
	beats, queries, err := m.sent(ctx)
	if err != nil {
		return out, err
	}
	out.beats, out.queries = beats-m.beats, queries-m.queries
	out.actions, out.byType = out.beats, map[string]int{}
	err = m.eachHistory(ctx, "", func(run *workflowpb.WorkflowExecutionInfo, events []*historypb.HistoryEvent) error {
		n := actionsOf(events, m.began, end)
		out.actions += n
		out.byType[run.GetType().GetName()] += n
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

// actionsOf counts the actions of a history within a period by the rules of Temporal Cloud (docs.temporal.io/cloud/actions). These count the
// markers of a workflow task as one action, and exempt the search attribute of versions but not their markers. Heartbeats and queries are
// actions, too, but no events.
func actionsOf(events []*historypb.HistoryEvent, from, to time.Time) (n int) {
	marked := map[int64]bool{}
	for _, e := range events {
		if at := e.GetEventTime().AsTime(); at.Before(from) || at.After(to) {
			continue
		}
		if m := e.GetMarkerRecordedEventAttributes(); m != nil {
			marked[m.GetWorkflowTaskCompletedEventId()] = true
		}
		n += actionsOfEvent(e)
	}
	return n + len(marked)
}

// scheduleActions is what a schedule adds to the start of a workflow.
const scheduleActions = 2

func actionsOfEvent(e *historypb.HistoryEvent) int {
	switch e.GetEventType() {
	case enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
		if e.GetWorkflowExecutionStartedEventAttributes().GetSearchAttributes().GetIndexedFields()["TemporalScheduledById"] != nil {
			return 1 + scheduleActions
		}
		return 1
	case enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED: // a pending activity lacks this event, so its first attempt counts when it is scheduled
		return int(e.GetActivityTaskStartedEventAttributes().GetAttempt()) - 1
	case enumspb.EVENT_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES:
		if e.GetUpsertWorkflowSearchAttributesEventAttributes().GetSearchAttributes().GetIndexedFields()["TemporalChangeVersion"] != nil {
			return 0
		}
		return 1
	case enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED, enumspb.EVENT_TYPE_START_CHILD_WORKFLOW_EXECUTION_INITIATED, enumspb.EVENT_TYPE_TIMER_STARTED,
		enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED, enumspb.EVENT_TYPE_WORKFLOW_PROPERTIES_MODIFIED:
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
