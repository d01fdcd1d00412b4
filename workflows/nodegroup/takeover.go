package nodegroup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// opTakeover stands among a group's requests for the takeover of a run of an older release.
const opTakeover = "takeover"

// formerRun is the run of an older release that a group has taken over. The group has its settings from the record and its machines from
// the cloud, as after a reset. The former run tells what only it knew: the target, the pause, which machines leave or replace others,
// and the requests.
type formerRun struct {
	api.Takeover
	// began is its state at its start, and memo the summary that it wrote last. messages are those of its history.
	began    api.GroupState
	memo     api.GroupMemo
	messages []temporalact.FormerMessage
}

// takeover gives a run what the former one knew.
type takeover struct {
	*run
	former *formerRun
}

// formerOf takes the state out of an input that is that of a former run, and returns that run. It returns nil for any other input.
func formerOf(ctx workflow.Context, in *api.GroupInput) *formerRun {
	t, ok := runbook.TakenOver(ctx)
	if !ok {
		return nil
	}
	f := &formerRun{Takeover: t, began: api.GroupState{Target: in.Target}}
	if in.State != nil {
		f.began = *in.State
	}
	in.State, in.Resumed = nil, true
	return f
}

// readFormer reads the memo and the messages of the former run.
func (t takeover) readFormer(ctx workflow.Context) {
	messages := append([]string{api.SignalConfigure, api.SignalEnd, api.UpdateReplace, api.UpdateJoin, api.UpdateLeave}, ScaleOps...)
	for {
		out, err := t.ReadFormer(ctx, t.former.Takeover, api.MemoState, messages...)
		if runbook.KindOf(err) == fault.NotFound { // Temporal has deleted it, so the group has the machines that exist
			t.former.began = api.GroupState{}
		} else if err != nil {
			t.waitAfterStartFailure(ctx, err)
			continue
		}
		memo, ok := runbook.FormerValue[api.GroupMemo](out.Memo)
		if !ok || memo.RunID == "" { // it did not know its machines yet
			memo = api.GroupMemo{Target: t.former.began.Target, Paused: t.former.began.Paused != nil, Ending: t.former.began.Ending}
		}
		t.former.memo, t.former.messages, t.state.Failure = memo, out.Messages, nil
		return
	}
}

// isPending reports whether the memo lacks the effect of a request to scale. One that came as an update is answered together with a memo.
func (f *formerRun) isPending(m temporalact.FormerMessage) bool {
	return len(m.Result) == 0 && (f.memo.RunID != f.RunID || m.EventID > f.memo.EventID)
}

// inherit continues the former run with the adopted machines. It asks for no machine and gives none up that the former run had not.
func (t takeover) inherit(ctx workflow.Context) {
	t.readFormer(ctx)
	now := workflow.Now(ctx)
	t.inheritRequests(now)
	t.inheritMembers(now)
	for _, m := range t.former.messages {
		if req, ok := runbook.FormerValue[api.EndGroup](m.Payload); ok && m.Name == api.SignalEnd && t.former.isPending(m) {
			t.handleEnd(ctx, req)
		}
		// The input of a stand-alone group has the settings with which the former run began.
		if req, ok := runbook.FormerValue[api.ConfigureRequest](m.Payload); ok && m.Name == api.SignalConfigure && t.in.Standalone != nil {
			t.configuration.configure(ctx, api.ConfigureRequest{Input: req.Input})
		}
	}
	t.applyOnce(now, opTakeover, t.former.RunID, func(string) (string, error) {
		return fmt.Sprintf("%s; its target was %d", t.former.Takeover, t.former.memo.Target), nil
	})
}

// inheritRequests keeps the pause and the ids of the applied requests, and puts the pending ones before those of this run.
func (t takeover) inheritRequests(now time.Time) {
	s, pause := &t.state, cmp.Or(t.former.began.Paused, &api.PauseStatus{Since: now})
	s.Requests, s.Gone, s.Generation = t.former.began.Requests, t.former.began.Gone, t.former.memo.Generation+1
	var pending []api.QueuedRequest
	if t.former.memo.RunID != t.former.RunID {
		pending = t.former.began.Inbox
	}
	for _, m := range t.former.messages {
		req, ok := runbook.FormerValue[api.ScaleRequest](m.Payload)
		req.RequestID = cmp.Or(req.RequestID, m.UpdateID)
		switch {
		case !ok || !slices.Contains(ScaleOps, m.Name):
		case t.former.isPending(m):
			pending = append(pending, api.QueuedRequest{Op: m.Name, Request: req})
		default:
			if m.Name == api.SignalPause {
				pause = &api.PauseStatus{Since: m.At, Reason: req.Reason, By: req.By, Removal: req.Removal}
			}
			if req.RequestID != "" && t.resultOf(req.RequestID) == nil {
				t.storeResult(api.ScaleResult{
					RequestID: req.RequestID, Op: m.Name, Accepted: true, At: m.At, Target: t.former.memo.Target,
					Message: "received by Ichor " + t.former.Release,
				})
			}
		}
	}
	if s.Paused == nil && t.former.memo.Paused {
		s.Paused = pause
	}
	s.Inbox, s.Ending = append(pending, s.Inbox...), s.Ending || t.former.memo.Ending
}
