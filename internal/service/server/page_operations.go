package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
)

// operations reads the steps only of the run that a person has opened, since a worker replays that.
func (v *pageRequest) operations(ctx context.Context) (ui.Page, error) {
	s, err := v.status(ctx)
	if err != nil || s.at.IsZero() {
		return nil, cmp.Or(err, s.err)
	}
	l, ref := v.reader, s.value.Cluster
	latest := "" // a new run, and its end, show at once
	if run := s.value.Lifecycle; run != nil {
		latest = run.RunID + run.Status
	}
	past := l.past.get(ctx, l.s, query[[]clusterview.Operation]{ref.UID + latest, slowEvery, func(ctx context.Context) ([]clusterview.Operation, error) {
		return l.s.service.Operations(ctx, ref.Name)
	}})
	if !has(v, past) {
		return nil, past.err
	}
	page := ui.Operations{Frame: v.frame, Cluster: ref.Name, Operations: show(v.filter, past.value), Latest: s.value.Lifecycle}
	starts, unread := partOf(v, l.starts.get(ctx, l.s, query[audit.Page]{ref.UID + latest, slowEvery, func(ctx context.Context) (audit.Page, error) {
		page, err := l.s.trail.Read(ctx, audit.Query{Cluster: ref.Name, Since: s.value.Created.Add(-audit.RunGrace), Limit: audit.MaxLimit})
		page.Entries = without(page.Entries, func(e audit.Entry) bool { return !e.Run.Started })
		return page, err
	}}))
	page.Starts, page.StartsUnread = starts.Entries, unread
	if i := slices.IndexFunc(past.value, func(o clusterview.Operation) bool { return o.FirstRunID == v.r.URL.Query().Get("run") }); i >= 0 {
		o := past.value[i]
		read := func(ctx context.Context) (clusterview.OperationSteps, error) {
			return l.s.service.OperationSteps(ctx, ref.Name, o)
		}
		steps, unread := partOf(v, l.steps.get(ctx, l.s, query[clusterview.OperationSteps]{o.RunID + o.Status, slowEvery, read}))
		page.Open, page.OperationSteps = o.FirstRunID, steps
		page.OperationSteps.Unread = cmp.Or(unread, steps.Unread)
	}
	return page, nil
}
