package api

import (
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"
)

// The query StillRuns selects the same runs as Running, including paused ones.
func TestStillRuns(t *testing.T) {
	for n := range enumspb.WorkflowExecutionStatus_name {
		status := enumspb.WorkflowExecutionStatus(n)
		if status == enumspb.WORKFLOW_EXECUTION_STATUS_UNSPECIFIED {
			continue
		}
		if listed := !strings.Contains(StillRuns, "'"+status.String()+"'"); listed != Running(status) {
			t.Errorf("%s: listed %t", status, listed)
		}
	}
}
