package main

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"
)

func TestLeastTime(t *testing.T) {
	s := time.Second
	for _, c := range []struct {
		nodes  []time.Duration
		window int
		want   time.Duration
	}{
		{[]time.Duration{5 * s}, 3, 5 * s},
		{[]time.Duration{5 * s, 5 * s, 5 * s, 5 * s}, 2, 10 * s},
		{[]time.Duration{5 * s, 5 * s, 5 * s}, 2, 10 * s},
		// The third begins when the second ends, the fourth after that.
		{[]time.Duration{9 * s, 2 * s, 3 * s, 4 * s}, 2, 9 * s},
		{[]time.Duration{1 * s, 2 * s, 3 * s}, 1, 6 * s},
	} {
		if got := leastTime(c.nodes, c.window); got != c.want {
			t.Errorf("leastTime(%v, %d) = %s, want %s", c.nodes, c.window, got, c.want)
		}
	}
}

// No window is faster than its slowest node or than all slots busy all the time.
func TestLeastTimeBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.SliceOfN(rapid.Map(rapid.IntRange(1, 100), func(n int) time.Duration { return time.Duration(n) * time.Second }), 1, 60).Draw(t, "nodes")
		window := rapid.IntRange(1, 20).Draw(t, "window")
		got, slowest, sum := leastTime(nodes, window), time.Duration(0), time.Duration(0)
		for _, d := range nodes {
			slowest, sum = max(slowest, d), sum+d
		}
		if got < slowest || got*time.Duration(window) < sum {
			t.Fatalf("%s is faster than possible: slowest %s, all %s", got, slowest, sum)
		}
		if got > sum/time.Duration(window)+slowest {
			t.Fatalf("%s leaves slots idle", got)
		}
	})
}

func TestReadNode(t *testing.T) {
	input, err := converter.GetDefaultDataConverter().ToPayloads(map[string]any{
		"work": "talos", "target": map[string]any{"role": "worker", "node": map[string]any{"name": "w1"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var events []*historypb.HistoryEvent
	add := func(seconds int, kind enumspb.EventType) *historypb.HistoryEvent {
		e := &historypb.HistoryEvent{EventId: int64(len(events) + 1), EventTime: timestamppb.New(time.Unix(int64(seconds), 0)), EventType: kind}
		events = append(events, e)
		return e
	}
	add(10, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED).Attributes = &historypb.HistoryEvent_WorkflowExecutionStartedEventAttributes{
		WorkflowExecutionStartedEventAttributes: &historypb.WorkflowExecutionStartedEventAttributes{Input: input},
	}
	activity := func(name string, scheduled, started, completed int) {
		s := add(scheduled, enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED)
		s.Attributes = &historypb.HistoryEvent_ActivityTaskScheduledEventAttributes{
			ActivityTaskScheduledEventAttributes: &historypb.ActivityTaskScheduledEventAttributes{
				ActivityType: &commonpb.ActivityType{Name: name}, Input: input,
			},
		}
		add(started, enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED).Attributes = &historypb.HistoryEvent_ActivityTaskStartedEventAttributes{
			ActivityTaskStartedEventAttributes: &historypb.ActivityTaskStartedEventAttributes{ScheduledEventId: s.GetEventId(), Attempt: 2},
		}
		add(completed, enumspb.EVENT_TYPE_ACTIVITY_TASK_COMPLETED).Attributes = &historypb.HistoryEvent_ActivityTaskCompletedEventAttributes{
			ActivityTaskCompletedEventAttributes: &historypb.ActivityTaskCompletedEventAttributes{ScheduledEventId: s.GetEventId()},
		}
	}
	activity("LeaseMember", 10, 11, 14)
	activity(pull, 14, 14, 15)
	activity("InstallTalos", 15, 16, 20)
	activity("WaitGates", 20, 22, 23)
	activity("WaitGates", 24, 25, 26)
	add(30, enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_COMPLETED)

	n, worker, err := readNode(events)
	if err != nil || !worker || n.name != "w1" || n.took() != 20*time.Second {
		t.Errorf("%+v, worker %t, %v", n, worker, err)
	}
	if diff := cmp.Diff(map[string]time.Duration{pull: time.Second, "InstallTalos": 4 * time.Second, "WaitGates": 2 * time.Second}, n.waits); diff != "" {
		t.Error(diff)
	}
	pulls := map[string]time.Duration{}
	if err := readPulls(events, pulls); err != nil || !cmp.Equal(pulls, map[string]time.Duration{"w1": time.Second}) {
		t.Errorf("pulls %v, %v", pulls, err)
	}
	if _, _, err := readNode(events[:len(events)-1]); err == nil {
		t.Error("a node that is not done is read")
	}
}

// someRollout has three nodes, two at the same time, the third right after the second.
func someRollout() rollout {
	r := rollout{workers: 3, window: 2, whole: 20 * time.Second, spent: spending{actions: 30}}
	for i, span := range [][2]int{{0, 9}, {0, 6}, {7, 13}} {
		n := upgraded{name: string(rune('a' + i)), began: time.Unix(int64(span[0]), 0), ended: time.Unix(int64(span[1]), 0), waits: map[string]time.Duration{}}
		for _, name := range machineWaits {
			n.waits[name] = time.Second
		}
		r.nodes = append(r.nodes, n)
	}
	return r
}

func TestRolloutRefusals(t *testing.T) {
	for name, spoil := range map[string]func(*rollout){
		"a node is missing":   func(r *rollout) { r.nodes = r.nodes[1:] },
		"three at once":       func(r *rollout) { r.nodes[2].began = r.nodes[1].began },
		"a node did not boot": func(r *rollout) { delete(r.nodes[1].waits, "WaitBooted") },
	} {
		r := someRollout()
		if err := r.check(); err != nil {
			t.Fatal(err)
		}
		spoil(&r)
		if r.check() == nil {
			t.Errorf("%s, and it is shown", name)
		}
	}
}
