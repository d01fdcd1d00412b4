package snapshot

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// Requests that wait in the inbox of a group count, also for a provider that has just started.
func TestRequestsInTheInboxCount(t *testing.T) { synctest.Test(t, testRequestsInTheInboxCount) }

func testRequestsInTheInboxCount(t *testing.T) {
	increase := func(id string) api.QueuedRequest {
		return api.QueuedRequest{Op: api.SignalIncreaseSize, Request: api.ScaleRequest{RequestID: id, Delta: 1}}
	}
	w := newWorld()
	e := w.add(worker, 0, 4, 1)
	w.lock(func() {
		e.inbox = []api.QueuedRequest{
			increase("a"), increase("a"), increase("b"),
			{Op: api.SignalCancelRequest, Request: api.ScaleRequest{RequestID: "cancel-c", Cancel: "c"}},
			increase("c"),
			{Op: api.SignalCancelRequest, Request: api.ScaleRequest{RequestID: "cancel-b", Cancel: "b"}},
			increase(""), increase(""),
			{Op: api.SignalPause, Request: api.ScaleRequest{Reason: "first"}},
			{Op: api.SignalPause, Request: api.ScaleRequest{Reason: "second"}},
		}
	})
	s := w.start(t)
	want(t, s, "ichor://demo/worker/a-0 creating", "ichor://demo/worker/b-0 deleting", "ichor://demo/worker/event-6-0 creating",
		"ichor://demo/worker/event-7-0 creating", "ichor://demo/worker/start-0 creating")
	wantKind(t, s.IncreaseSize(t.Context(), group, 1), fault.Conflict)
	if g, _ := s.Group(group); g.Paused != "the group is paused: first" {
		t.Errorf("paused: %q", g.Paused)
	}
	for _, m := range s.entries["cluster/demo/group/worker"].acked.Members {
		if m.Accepted.IsZero() {
			t.Errorf("%s has no time of acceptance", m.Instance)
		}
	}
}

// A group that has restarted answers with no members until it has listed its machines. The autoscaler must not take that for its size.
func TestAdoptingGroupIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		e := w.add(worker, 0, 2, 0)
		w.lock(func() { e.adopting = true })
		s := w.start(t)
		wantKind(t, s.IncreaseSize(t.Context(), group, 1), fault.NotFound)
		w.lock(func() { e.adopting = false })
		time.Sleep(time.Hour)
		if err := s.Refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := s.IncreaseSize(t.Context(), group, 1); err != nil {
			t.Error(err)
		}
	})
}
