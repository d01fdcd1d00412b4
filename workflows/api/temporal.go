package api

import (
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
)

// Running reports whether a workflow run has not ended: it runs, or was paused in Temporal. It
// still owns its resources then.
func Running(s enumspb.WorkflowExecutionStatus) bool {
	return s == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING || s == enumspb.WORKFLOW_EXECUTION_STATUS_PAUSED
}

// StillRuns selects such runs in queries of Temporal's lists. It does not name the paused status,
// which older servers refuse.
const StillRuns = "ExecutionStatus NOT IN ('Completed', 'Failed', 'Canceled', 'Terminated', 'TimedOut', 'ContinuedAsNew')"

// indexed is how long the server may take to index a run, hundreds of times the usual time.
const indexed = 2 * time.Minute

// ListedGroups selects the node groups that run, and runs that have just continued as new: they stand for the next run
// until that is indexed. A group may thus be listed twice, or after its end.
func ListedGroups(now time.Time) string {
	return "WorkflowType = '" + TypeScaleNodeGroup + "' AND (" + StillRuns +
		" OR ExecutionStatus = 'ContinuedAsNew' AND CloseTime > '" + now.Add(-indexed).UTC().Format(time.RFC3339) + "')"
}

// PauseText says that a schedule is paused, and why; empty if it is not.
func PauseText(s *client.ScheduleState) string {
	switch {
	case s == nil || !s.Paused:
		return ""
	case s.Note == "":
		return "paused"
	}
	return "paused: " + s.Note
}
