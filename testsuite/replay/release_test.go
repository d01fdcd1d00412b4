package replay

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestUpdateIsRecorded requires a run of a released commit that continues as new because a newer worker runs it, and runs that
// follow the newer release from their first command. A recording that missed the gate would replay as well.
func TestUpdateIsRecorded(t *testing.T) {
	type decisions struct{ Follows, TakesUp, Continues bool }
	want := map[string]decisions{
		"release3/group-older": {Follows: true, TakesUp: true, Continues: true},
		"release3/group-next":  {Follows: true},
		"release3/delete":      {Follows: true},
	}
	have := map[string]decisions{}
	for _, h := range histories(t) {
		if _, ok := want[h.name]; ok {
			markers, events := h.markers(t), h.GetEvents()
			have[h.name] = decisions{
				Follows:   slices.Index(markers, "release") == 0,
				TakesUp:   slices.ContainsFunc(markers, func(m string) bool { return strings.HasPrefix(m, "release-of-task-") }),
				Continues: events[len(events)-1].GetWorkflowExecutionContinuedAsNewEventAttributes() != nil,
			}
		}
	}
	if diff := cmp.Diff(want, have); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// markers returns the version gates whose new side a history has taken.
func (h history) markers(t *testing.T) []string {
	t.Helper()
	var out []string
	for _, e := range h.GetEvents() {
		if marker := e.GetMarkerRecordedEventAttributes(); marker.GetMarkerName() == "Version" {
			var change string
			if err := converter.GetDefaultDataConverter().FromPayloads(marker.GetDetails()["change-id"], &change); err != nil {
				t.Fatal(err)
			}
			out = append(out, change)
		}
	}
	return out
}

// TestEveryWorkflowOfTheReleaseIsRecorded requires a history of each workflow from the released programs. Without one, a change could stop
// its runs unnoticed.
func TestEveryWorkflowOfTheReleaseIsRecorded(t *testing.T) {
	const released = "677e4566"
	var later []string // the workflows that it lacks
	have := map[string]bool{}
	for _, h := range histories(t) {
		byOther := slices.ContainsFunc(h.GetEvents(), func(e *historypb.HistoryEvent) bool {
			task := e.GetWorkflowTaskCompletedEventAttributes()
			return task != nil && installation.ParseIdentity(task.GetIdentity()).Version != released
		})
		have[h.kind()] = have[h.kind()] || !byOther || slices.Contains(later, h.kind())
	}
	for _, kind := range newRegistry(t).types {
		if !have[kind] {
			t.Errorf("no history of %s was recorded by %s", kind, released)
		}
	}
}

// GetWorkflowHistory implements api.Histories.
func (h history) GetWorkflowHistory(context.Context, string, string, bool, enumspb.HistoryEventFilterType) client.HistoryEventIterator {
	return &events{h.GetEvents()}
}

type events struct{ left []*historypb.HistoryEvent }

func (e *events) HasNext() bool { return len(e.left) > 0 }

func (e *events) Next() (next *historypb.HistoryEvent, err error) {
	next, e.left = e.left[0], e.left[1:]
	return next, nil
}

// isOlder asks api.IsOlderRun with a description from the start of the run, as an outdated list has it.
func (h history) isOlder(t *testing.T) bool {
	t.Helper()
	start := h.GetEvents()[0].GetWorkflowExecutionStartedEventAttributes()
	older, err := api.IsOlderRun(t.Context(), h, &workflowpb.WorkflowExecutionInfo{Memo: start.GetMemo(), SearchAttributes: start.GetSearchAttributes()})
	if err != nil {
		t.Fatal(err)
	}
	return older
}

// TestOlderRunsAreRefused requires that older runs fail at their marker, and that workers end exactly these.
func TestOlderRunsAreRefused(t *testing.T) {
	for _, h := range historiesIn(t, "older") {
		if err := newRegistry(t).run(h.copy()); err == nil || !strings.Contains(err.Error(), `for "release" changeID`) || !h.isOlder(t) {
			t.Errorf("%s counts as older: %t; its replay ends with: %v", h.name, h.isOlder(t), err)
		}
		first := slices.IndexFunc(h.Events, func(e *historypb.HistoryEvent) bool { return e.GetWorkflowTaskCompletedEventAttributes() != nil })
		if h.Events = h.Events[:first]; h.isOlder(t) {
			t.Errorf("%s counts as older before its first task", h.name)
		}
	}
	for _, h := range histories(t) {
		if h.isOlder(t) {
			t.Errorf("%s counts as older", h.name)
		}
		if !strings.HasPrefix(h.name, "release2-life/group-") {
			continue
		}
		h.History = h.copy()
		start := h.Events[0].GetWorkflowExecutionStartedEventAttributes()
		start.Memo = &commonpb.Memo{Fields: map[string]*commonpb.Payload{api.MemoTakeover: {}}}
		if err, want := newRegistry(t).run(h.copy()), start.GetContinuedExecutionRunId() == ""; h.isOlder(t) != want || (err != nil) != want {
			t.Errorf("after a takeover, %s counts as older: %t; its replay ends with: %v", h.name, h.isOlder(t), err)
		}
	}
}
