package temporal

import (
	"maps"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
)

// Actions returns how many actions Temporal Cloud would have billed so far, by the type of the workflow (docs.temporal.io/cloud/actions):
// starts of workflows, two more for those by a schedule, attempts of activities, heartbeats, timers, signals, queries, updates,
// upserts of a memo or of search attributes other than the versions, and the markers of a workflow task as one.
func (s *Server) Actions() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.actions)
}

// scheduleActions is what a schedule adds to the start of a workflow.
const scheduleActions = 2

func (r *run) bill(n int) { r.actions[r.began.GetWorkflowType().GetName()] += n }

// isBilled reports whether an event is an action. Attempts of activities are billed when they begin, since most have no event.
func (r *run) isBilled(e *historypb.HistoryEvent) bool {
	switch e.GetEventType() {
	case enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED, enumspb.EVENT_TYPE_START_CHILD_WORKFLOW_EXECUTION_INITIATED, enumspb.EVENT_TYPE_TIMER_STARTED,
		enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED,
		enumspb.EVENT_TYPE_WORKFLOW_PROPERTIES_MODIFIED:
		return true
	case enumspb.EVENT_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES:
		return e.GetUpsertWorkflowSearchAttributesEventAttributes().GetSearchAttributes().GetIndexedFields()["TemporalChangeVersion"] == nil
	case enumspb.EVENT_TYPE_MARKER_RECORDED:
		since := r.events[e.GetMarkerRecordedEventAttributes().GetWorkflowTaskCompletedEventId() : e.GetEventId()-1]
		return !slices.ContainsFunc(since, func(o *historypb.HistoryEvent) bool { return o.GetEventType() == e.GetEventType() })
	default:
		return false
	}
}
