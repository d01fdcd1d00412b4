package snapshot

import (
	"context"
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// runHistory is the part of a run's history that was read. It is never changed; a later
// observation continues where it ends.
type runHistory struct {
	runID string
	history
}

// replayInput is everything from which a group is rebuilt that does not answer.
type replayInput struct {
	facts    *api.GroupFacts
	memo     *api.GroupMemo
	input    *api.GroupInput
	previous *groupState
	// unapplied are signals that the memo does not contain, seen the ids of those
	// that it does, cancelled the ids that these or this process have cancelled.
	unapplied       []signal
	seen, cancelled map[string]bool
	// deletions are ids and names of machines that had been deleted when the memo was
	// written: it counts none of them.
	deletions map[string]bool
	// base is the state before unapplied.
	base *groupState
}

// replay completes an observation from memo and history, for a group that does not answer.
func (s reader) replay(ctx context.Context, r *observation, d description, g lastKnown) error {
	s.count.replays.Add(1)
	if d.busy && g.observed == nil {
		// If a worker was killed during the task, the server does not show later signals before the
		// task has timed out. A provider that has read the group before knows the requests that it has
		// sent. One that starts would miss them, so it waits.
		return fault.New(fault.Unavailable, op, "a workflow task of %s is under way, and later signals cannot be read yet", r.id)
	}
	var before *runHistory
	if g.observed != nil {
		before, r.input.previous = g.observed.history, g.observed.state
	}
	var err error
	if r.history, err = s.readHistory(ctx, r, before); err != nil {
		return err
	}
	p := &r.input
	p.input, p.seen, p.cancelled = r.history.input, map[string]bool{}, map[string]bool{}
	maps.Copy(p.cancelled, g.cancelled)
	var after int64
	if d.facts != nil && d.memo != nil {
		p.facts, p.memo = d.facts, d.memo
		switch d.memo.RunID {
		case r.runID, r.history.original:
			after = d.memo.EventID
		case r.history.previous:
			// The memo is that of the run before. This run began with the effect of the signals
			// that came after it.
			older, err := s.back.history(ctx, r.id, d.memo.RunID, d.memo.EventID, 0)
			if err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
			p.sortSignals(older.signals, 0)
		}
	}
	if p.memo == nil && p.input == nil {
		return fault.New(fault.Unavailable, op, "%s has neither a memo nor an input that can be read", r.id)
	}
	p.sortSignals(r.history.signals, after)
	p.noteDeletions(r.history.signals, g.sent, after)
	r.requests = maps.Clone(p.seen)
	for _, sig := range p.unapplied {
		r.requests[sig.req.RequestID] = true
	}
	if err := s.searchOlderRuns(ctx, r, g.waiting); err != nil {
		return err
	}
	r.build(nil)
	return nil
}

// sortSignals divides the signals of a run into those that the memo contains and those that
// came after it.
func (p *replayInput) sortSignals(signals []signal, after int64) {
	for _, sig := range signals {
		if sig.event > after {
			p.unapplied = append(p.unapplied, sig)
			continue
		}
		if p.seen[sig.request().RequestID] = true; sig.name == api.SignalCancelRequest && p.isValid(sig) {
			p.cancelled[sig.req.Cancel] = true
		}
	}
}

// isValid reports whether the group of a memo takes a signal, unless it is ending.
func (p *replayInput) isValid(s signal) bool {
	return p.facts != nil && scaling.Validate(scaling.State{Facts: *p.facts}, s.request()) == nil
}

// build makes the state. machines is the cloud's list for the group, nil if there is none.
func (r *observation) build(machines []cloud.Machine) {
	p := r.input
	if p.memo != nil {
		r.input.base = fromMemo(*p.facts, *p.memo, p.previousState(), machines, p.inputLeft())
		r.input.base.addKnownNames(p)
	} else {
		r.input.base = fromInput(*p.input)
		r.input.base.addCloudNames(machines)
	}
	r.state = r.withRequests(nil)
}

// withRequests predicts the group after more requests. If the group has not answered, they are
// applied together with the unapplied ones of its history, in the group's order.
func (r *observation) withRequests(more []signal) *groupState {
	from := r.state
	if !r.answered {
		p := r.input
		from = p.base
		more = slices.DeleteFunc(slices.Concat(p.unapplied, more), func(s signal) bool { return p.seen[s.req.RequestID] || p.cancelled[s.req.RequestID] })
		slices.SortStableFunc(more, func(a, b signal) int { return slices.Index(predicted, a.name) - slices.Index(predicted, b.name) })
	}
	v := from.clone()
	v.apply(more...)
	return v
}

// readHistory reads a run's history, as far as it is not known yet.
func (s reader) readHistory(ctx context.Context, r *observation, known *runHistory) (*runHistory, error) {
	if known == nil || known.runID != r.runID {
		known = &runHistory{runID: r.runID}
	}
	h, err := s.back.history(ctx, r.id, r.runID, known.last, r.length)
	if err != nil {
		return nil, err
	}
	next := &runHistory{runID: r.runID, history: h}
	next.signals = append(known.signals[:len(known.signals):len(known.signals)], h.signals...)
	if known.last > 0 {
		next.previous, next.input, next.original = known.previous, known.input, known.original
	}
	return next, nil
}

// maxOlderRuns limits the search for durable requests in earlier runs. A group continues as new
// rarely, and is read every few seconds.
const maxOlderRuns = 3

// searchOlderRuns looks for durable requests that are not in the history of the current run: the group
// has applied them in an earlier run, before it continued as new.
func (s reader) searchOlderRuns(ctx context.Context, r *observation, waiting map[string]bool) error {
	missing := 0
	for id := range waiting {
		if !r.requests[id] {
			missing++
		}
	}
	run := r.history.previous
	for n := 0; missing > 0 && run != "" && n < maxOlderRuns; n++ {
		h, err := s.back.history(ctx, r.id, run, 0, 0)
		if fault.Is(err, fault.NotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, sig := range h.signals {
			if id := sig.req.RequestID; waiting[id] && !r.requests[id] {
				r.requests[id] = true
				missing--
			}
		}
		run = h.previous
	}
	return nil
}

// hasUnnamed reports whether an observation has members that the cloud could name.
func (r *observation) hasUnnamed() bool {
	if r.answered || r.state == nil {
		return false
	}
	for _, m := range r.state.Members {
		if isUnnamed(m) || m.Counted() && scaling.ShowsMachine(m) && m.ProviderID == "" {
			return true
		}
	}
	return false
}
