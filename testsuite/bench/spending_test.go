package main

import (
	"os"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
)

func TestParseTimes(t *testing.T) {
	user, kernel, err := parseTimes("77 (a (b) c) S 1 77 77 0 -1 4194560 9 0 0 0 150 50 0 0 20 0 12 0 345 678 9")
	if err != nil || user != 1500*time.Millisecond || kernel != 500*time.Millisecond {
		t.Errorf("%s %s %v", user, kernel, err)
	}
	for _, bad := range []string{"", "77 (x) S 1 2", "77 (x) S 1 77 77 0 -1 4194560 9 0 0 0 many 50"} {
		if d, _, err := parseTimes(bad); err == nil {
			t.Errorf("%q is %s", bad, d)
		}
	}
}

func TestProcessorOfItself(t *testing.T) {
	if d, err := processorOf(1); err != nil || d < 0 {
		t.Errorf("%s %v", d, err)
	}
	if n, err := memoryOf(os.Getpid()); err != nil || n < 1<<20 {
		t.Errorf("this process has %d bytes of memory, %v", n, err)
	}
	if n, err := memoryOf(1 << 30); err == nil {
		t.Errorf("a process that does not exist has %d bytes", n)
	}
}

func TestFindCreates(t *testing.T) {
	b := burst{spent: spending{requests: []request{
		asked(1, "GET", "/v1/servers", 100), asked(1.5, "POST", "/v1/server-groups", 100), asked(2, "POST", "/v1/servers", 100),
		asked(2.5, "GET", "/v1/servers", 100), asked(3, "POST", "/v1/servers", 100), asked(9, "GET", "/v1/servers", 100),
	}}}
	if n := b.findCreates(at(0)); n != 2 || b.lastCreate != 3*time.Second || b.callsBefore != 5 {
		t.Errorf("%d creates, the last one after %s and %d calls", n, b.lastCreate, b.callsBefore)
	}
}

func TestActionsOf(t *testing.T) {
	attempts := &historypb.HistoryEvent{EventType: enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED}
	attempts.Attributes = &historypb.HistoryEvent_ActivityTaskStartedEventAttributes{
		ActivityTaskStartedEventAttributes: &historypb.ActivityTaskStartedEventAttributes{Attempt: 3},
	}
	if n := actionsOfEvent(attempts); n != 2 {
		t.Errorf("a third attempt adds %d actions to the first", n)
	}
	marker := func(task int64) *historypb.HistoryEvent {
		return &historypb.HistoryEvent{Attributes: &historypb.HistoryEvent_MarkerRecordedEventAttributes{
			MarkerRecordedEventAttributes: &historypb.MarkerRecordedEventAttributes{WorkflowTaskCompletedEventId: task},
		}}
	}
	markers, epoch := []*historypb.HistoryEvent{marker(4), marker(4), marker(9)}, time.Unix(0, 0)
	if n, later := actionsOf(markers, epoch, epoch), actionsOf(markers, epoch.Add(1), epoch.Add(2)); n != 2 || later != 0 {
		t.Errorf("the markers of two tasks are %d actions, and %d in a later period", n, later)
	}
	for kind, want := range map[enumspb.EventType]int{
		enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED: 1, enumspb.EVENT_TYPE_TIMER_STARTED: 1, enumspb.EVENT_TYPE_TIMER_FIRED: 0,
		enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED: 1, enumspb.EVENT_TYPE_WORKFLOW_TASK_STARTED: 0,
		enumspb.EVENT_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES: 1, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED: 1,
		enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED: 1,
	} {
		if n := actionsOfEvent(&historypb.HistoryEvent{EventType: kind}); n != want {
			t.Errorf("%s is %d actions, want %d", kind, n, want)
		}
	}
}

func TestInterval(t *testing.T) {
	for d, want := range map[time.Duration]string{
		20 * time.Second: "20s", time.Minute: "1m", 15 * time.Minute: "15m", time.Hour: "1h", 90 * time.Minute: "1h30m", 200 * time.Second: "3m20s",
	} {
		if got := interval(d); got != want {
			t.Errorf("%s is shown as %s, want %s", d, got, want)
		}
	}
}
