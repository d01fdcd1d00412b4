package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// memoWriter publishes the state of the group where it can be read without a worker: in the
// memo and the search attributes of the workflow.
type memoWriter struct {
	*group
	// publishedPhase, publishedMemo and publishedFacts are what was last written.
	publishedPhase string
	publishedMemo  api.GroupMemo
	publishedFacts api.GroupFacts
	memoWrittenAt  time.Time
	// publishTimerRuns says that a timer for the next memo runs.
	publishTimerRuns bool
}

// publishMemo writes the memo if its content changed: at once after a request or a failure,
// and when all members are ready. Other changes are collected for two polls.
func (w *memoWriter) publishMemo(ctx workflow.Context) {
	state := w.newMemo(ctx)
	if !w.requestApplied && w.publishedMemo.Same(state) && api.Equal(w.publishedFacts, w.currentFacts()) {
		return
	}
	pause := 2 * w.Timing().Poll
	wait := pause - workflow.Now(ctx).Sub(w.memoWrittenAt)
	if wait > 0 && !w.requestApplied && state.Target == w.publishedMemo.Target && countFailures(state) == countFailures(w.publishedMemo) && !w.allReady() {
		collect(ctx, w.group, &w.publishTimerRuns, wait, "memo")
		return
	}
	w.writeMemo(ctx)
}

// collect wakes the workflow's loop after a time, also after an error, unless that timer runs already.
func collect(ctx workflow.Context, g *group, runs *bool, wait time.Duration, what string) {
	if !*runs {
		*runs = true
		workflow.GoNamed(ctx, what, func(ctx workflow.Context) {
			_ = runbook.Sleep(ctx, wait, "collect changes for one "+what)
			*runs, g.dirty = false, true
		})
	}
}

// publishPhase writes the phase into the search attribute IchorPhase.
func (w *memoWriter) publishPhase(ctx workflow.Context) {
	if now := w.currentPhase(); now != w.publishedPhase {
		w.publishedPhase = now
		_ = workflow.UpsertTypedSearchAttributes(ctx, api.AttrPhase.ValueSet(now))
	}
}

func countFailures(m api.GroupMemo) int {
	n := 0
	for _, o := range m.Others {
		if o.Phase == api.MemberFailed {
			n++
		}
	}
	return n
}

// writeMemo writes state and facts into the memo. It leaves out facts that did not change,
// because every write is stored in the history.
func (w *memoWriter) writeMemo(ctx workflow.Context) {
	w.publishedMemo, w.memoWrittenAt, w.requestApplied = w.newMemo(ctx), workflow.Now(ctx), false
	fields := map[string]any{api.MemoState: w.publishedMemo}
	if now := w.currentFacts(); !api.Equal(w.publishedFacts, now) {
		w.publishedFacts = now
		fields[api.MemoFacts] = now
	}
	_ = workflow.UpsertMemo(ctx, fields) // fails only for values that cannot be encoded
}

func (g *group) newMemo(ctx workflow.Context) api.GroupMemo {
	info := workflow.GetInfo(ctx)
	out := api.GroupMemo{
		RunID: info.WorkflowExecution.RunID, EventID: int64(info.GetCurrentHistoryLength()), Target: g.targetSize(),
		Generation: g.state.Generation, Paused: g.state.Paused != nil, Ending: g.state.Ending,
	}
	for _, m := range g.state.Members {
		switch {
		case m.Surge && !m.Leaving(): // not shown before it replaces its member
		case m.Phase == api.MemberReady:
			out.Ready++
		case m.Counted() && m.CloudID == "" && m.Failure == nil && len(m.Aliases) == 0:
			out.Want(m)
		case len(out.Others) == api.MemoInstances:
			out.More++
		default:
			o := api.MemoInstance{ID: m.ID, Instance: m.Instance, ProviderID: m.ProviderID, Phase: m.Phase, Since: m.Accepted}
			if m.Failure != nil {
				o.Kind, o.Reason, o.Message = m.Failure.Kind, m.Failure.Reason, fault.Clip(m.Failure.Message, 120)
			}
			out.Others = append(out.Others, o)
		}
	}
	slices.SortFunc(out.Wanted, func(a, b api.InstanceRange) int {
		return cmp.Or(cmp.Compare(a.Prefix, b.Prefix), a.From-b.From)
	})
	return out
}
