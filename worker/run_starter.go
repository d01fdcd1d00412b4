package worker

import (
	"context"
	"regexp"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
)

// cliIdentity matches the name that the CLI of every release has as a client of Temporal: its host and its process id.
var cliIdentity = regexp.MustCompile(`^ichor@[^/ ]*/\d+$`)

// startedByCLI is versionact.Versions.StartedByCLI. The Temporal UI copies the input and the search attributes of a run, but not the
// identity of its client.
func (r runs) startedByCLI(ctx context.Context, id, runID string) (bool, error) {
	op := "read the start of " + id
	events := r.temporal.GetWorkflowHistory(ctx, id, runID, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return false, fault.New(fault.Unavailable, op, "its history is empty")
	}
	first, err := events.Next()
	return cliIdentity.MatchString(first.GetWorkflowExecutionStartedEventAttributes().GetIdentity()), connect.Worker.Fault(op, err)
}
