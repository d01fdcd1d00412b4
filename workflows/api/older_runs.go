package api

import (
	"context"
	"strconv"
	"strings"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
)

const (
	// ReleaseMarker is the change id of the version marker that says which runbook.Release a run follows. It is the first command of a run.
	ReleaseMarker = "release"
	// OldestRelease is the oldest runbook.Release whose runs workers replay.
	OldestRelease = 2
	// OlderRunText says of a run that it is older.
	OlderRunText = "was started by a release before 0.8.0 and cannot continue"
	// MemoTakeover marks a run by which a worker of 0.8.0 continued one of an older release. Later runs only inherit it.
	MemoTakeover = "ichorTakeover"
)

// ReleaseIn returns the release that the markers in search attributes name, or 0. A run that has not begun has those of the run before, if any.
func ReleaseIn(attributes *commonpb.SearchAttributes) int {
	var markers []string
	_ = converter.GetDefaultDataConverter().FromPayload(attributes.GetIndexedFields()["TemporalChangeVersion"], &markers) // a run may have none
	for _, entry := range markers {
		number, found := strings.CutPrefix(entry, ReleaseMarker+"-")
		if r, err := strconv.Atoi(number); found && err == nil {
			return r
		}
	}
	return 0
}

// Histories is the part of a client that reads histories.
type Histories interface {
	GetWorkflowHistory(ctx context.Context, workflowID, runID string, isLongPoll bool, filter enumspb.HistoryEventFilterType) client.HistoryEventIterator
}

// IsOlderRun reports whether a run, open or not, is one that workers cannot replay. Its description may be outdated, and lacks the marker also
// before the first workflow task. So in doubt the history decides, which gets that task together with its commands. Errors: those of Temporal.
func IsOlderRun(ctx context.Context, t Histories, run *workflowpb.WorkflowExecutionInfo) (bool, error) {
	takeover := run.GetMemo().GetFields()[MemoTakeover] != nil
	if ReleaseIn(run.GetSearchAttributes()) >= OldestRelease && !takeover {
		return false, nil
	}
	id, begun := run.GetExecution(), false
	for events := t.GetWorkflowHistory(ctx, id.GetWorkflowId(), id.GetRunId(), false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); events.HasNext(); {
		e, err := events.Next()
		switch start := e.GetWorkflowExecutionStartedEventAttributes(); {
		case err != nil:
			return false, err
		case takeover && start != nil && start.GetContinuedExecutionRunId() == "":
			return true, nil
		case begun && e.GetMarkerRecordedEventAttributes() == nil: // a marker may be encrypted, but the search attribute that follows it is not
			return ReleaseIn(e.GetUpsertWorkflowSearchAttributesEventAttributes().GetSearchAttributes()) < OldestRelease, nil
		case !begun && e.GetWorkflowTaskCompletedEventAttributes() != nil:
			if begun = strings.HasPrefix(e.GetWorkflowTaskCompletedEventAttributes().GetIdentity(), "ichor-worker@"); !begun {
				return false, nil // no release has begun it
			}
		}
	}
	return begun, nil
}
