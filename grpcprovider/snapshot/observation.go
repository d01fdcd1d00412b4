package snapshot

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// reader reads groups from Temporal.
type reader struct{ *Source }

// observation is a group as it was read at one moment. It is not changed after it was accepted.
type observation struct {
	id string
	// clock is when the read began, by the Source's clock.
	clock  uint64
	runID  string
	length int64
	closed bool
	state  *groupState
	// answered is true if the group answered the query. Otherwise the state was rebuilt from input.
	answered bool
	input    replayInput
	// history is what is known of the run's history; it may be nil.
	history *runHistory
	// requests are ids that the group has applied or will.
	requests map[string]bool
	// truncated is true if the group has more results than it shows.
	truncated bool
}

// contains reports whether the observation contains a request. An answer contains every request that
// was durable before the query, but shows only the last results. So the result of a request that was
// durable before may be missing when results are truncated.
func (r *observation) contains(p *request) bool {
	return r.requests[p.req.RequestID] || r.truncated && p.acked && p.ackedAt < r.clock
}

// lastKnown has what is known of a group when a read begins.
type lastKnown struct {
	clock            uint64
	observed         *observation
	silent, querying bool
	due              bool
	// waiting has the ids of durable requests that no observation contains yet, sent their signals.
	waiting   map[string]bool
	sent      []signal
	cancelled map[string]bool
}

func (s reader) lastKnown(id string) lastKnown {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := lastKnown{clock: s.tick(), waiting: map[string]bool{}}
	e := s.entries[id]
	if e == nil {
		return g
	}
	g.observed, g.silent, g.querying = e.observed, e.silent, e.querying
	g.due = s.cfg.now().Sub(e.queried) >= s.cfg.Requery
	g.cancelled = maps.Clone(e.cancelled)
	for _, p := range e.pending {
		if p.acked {
			g.waiting[p.req.RequestID] = true
			g.sent = append(g.sent, p.signal)
		}
	}
	return g
}

// read reads one group. It returns nil if nothing has changed. asking ends when the time for queries
// is over.
func (s reader) read(ctx, asking context.Context, id string) (*observation, error) {
	if strings.HasSuffix(id, "/group/"+cluster.ControlPlaneGroup) {
		return nil, nil
	}
	g := s.lastKnown(id)
	d, err := s.describe(ctx, id)
	if fault.Is(err, fault.NotFound) || err == nil && d.closed {
		return &observation{id: id, clock: g.clock, closed: true}, nil
	}
	if err != nil {
		return nil, err
	}
	if g.observed != nil && g.observed.runID == d.runID && g.observed.length == d.length {
		s.count.unchanged.Add(1)
		if !g.observed.answered && g.due {
			s.queryLater(id)
		}
		return nil, nil
	}
	r := &observation{id: id, clock: g.clock, runID: d.runID, length: d.length}
	if g.silent || asking.Err() != nil {
		s.queryLater(id)
	} else if s.query(asking, r) {
		if g.observed != nil {
			r.history = g.observed.history
		}
		return r, nil
	}
	return r, s.replay(ctx, r, d, g)
}

// describe repeats the call if the group is between two runs.
func (s reader) describe(ctx context.Context, id string) (d description, err error) {
	for range 3 {
		began := time.Now()
		if d, err = s.back.describe(ctx, id); err == nil {
			s.latency.record(time.Since(began))
		}
		if err == nil || fault.Is(err, fault.NotFound) || ctx.Err() != nil {
			return d, err
		}
	}
	return d, err
}

// query sends a query to the group, and records whether it answered.
func (s reader) query(ctx context.Context, r *observation) bool {
	s.count.queries.Add(1)
	status, err := s.back.query(ctx, r.id)
	if err == nil && (status.Cluster.Name == "" || status.Group == "") {
		err = errors.New("the answer names no group")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entry(r.id)
	e.queried, e.silent = s.cfg.now(), err != nil
	if err != nil {
		s.count.unanswered.Add(1)
		s.cfg.Log.Debug("a group does not answer", "group", r.id, "error", err)
		return false
	}
	if status.Adopting { // its size is not known, so it is left out like one that does not run
		r.closed = true
		return true
	}
	r.fromAnswer(status, s.cfg.now())
	return true
}

// fromAnswer fills in the group's answer. Requests in its inbox are applied: they were
// accepted, and may be in no history that is read later. now stands for the time of a request
// that has none.
func (r *observation) fromAnswer(status api.GroupStatus, now time.Time) {
	r.state = newGroupState(scaling.State{
		Facts: status.GroupFacts, Members: status.Members, Gone: status.Gone, Results: status.Requests, Generation: status.Generation,
		Paused: status.Paused, Ending: status.Ending,
	})
	r.answered, r.requests, r.truncated = true, map[string]bool{}, len(status.Requests) >= scaling.ShownResults
	for _, q := range status.Requests {
		r.requests[q.RequestID] = true
	}
	var inbox []signal
	for i, q := range status.Inbox { // in the order in which the group will apply them
		inbox = append(inbox, signal{name: q.Op, event: int64(i), at: cmp.Or(q.Request.At, now), req: q.Request})
		r.requests[q.Request.RequestID] = true
	}
	r.state.apply(inbox...)
}

// queryTimeout limits reads in the background. It is longer than a new worker needs to take over.
const queryTimeout = 7 * time.Second

// queryLater sends a query in the background, and accepts the answer.
func (s reader) queryLater(id string) {
	s.inBackground(id, func(ctx context.Context) {
		g := s.lastKnown(id)
		d, err := s.describe(ctx, id)
		if err != nil || d.closed {
			return // the next Refresh reports it
		}
		r := &observation{id: id, clock: g.clock, runID: d.runID, length: d.length}
		if s.query(ctx, r) {
			s.accept([]*observation{r}, []string{id}, nil, time.Time{})
		}
	})
}

// inBackground runs f for a group, unless the group is already being read in the background.
func (s reader) inBackground(id string, f func(context.Context)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entry(id)
	if e.querying {
		return
	}
	e.querying = true
	s.background(func(ctx context.Context) {
		defer func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			e.querying = false
		}()
		select {
		case s.queries <- struct{}{}:
			defer func() { <-s.queries }()
		case <-ctx.Done():
			return
		}
		ctx, stop := context.WithTimeout(ctx, queryTimeout)
		defer stop()
		f(ctx)
	})
}
