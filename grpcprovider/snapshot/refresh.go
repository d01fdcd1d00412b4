package snapshot

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Refresh implements provider.Source. If Temporal cannot be read, it fails with Unavailable and
// nothing changes. If only some groups cannot be read, these stay as they were.
func (s *Source) Refresh(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, s.cfg.RefreshBudget)
	defer stop()
	select {
	case s.refreshing <- struct{}{}:
	case <-ctx.Done():
		return fault.New(fault.Unavailable, op, "an earlier refresh has not ended: %v", ctx.Err())
	}
	defer func() { <-s.refreshing }()

	s.latency.rotate()
	began := s.cfg.now()
	lists := s.lists.start(s.autoscaledGroups(), s.cfg.ListEvery)
	observations, read, failed, err := reader{s}.readAll(ctx)
	if err == nil {
		err = reader{s}.refreshError(len(read), failed)
	}
	if err != nil {
		s.count.failed.Add(1)
		if len(read) > 0 {
			// The next refresh does not wait for the groups that failed, so that they do not
			// stop the others for ever.
			s.noteErrors(failed)
		}
		return fault.New(fault.Unavailable, op, "%v", err)
	}
	// The accounts of new groups are listed for the first time, and those of groups with members
	// that only the cloud can name sooner than others.
	var fresh, unnamed []*groupState
	for _, r := range observations {
		if r.state == nil || !isAutoscaled(r.state) {
			continue
		}
		if fresh = append(fresh, r.state); r.hasUnnamed() {
			unnamed = append(unnamed, r.state)
		}
	}
	lists = append(lists, s.lists.start(unnamed, s.cfg.ListEvery/sooner)...)
	lists = append(lists, s.lists.start(fresh, s.cfg.ListEvery)...)
	s.lists.addNames(ctx, lists, observations)
	s.accept(observations, read, failed, began)
	return nil
}

// noteErrors records the errors of groups after a refresh that failed.
func (s *Source) noteErrors(failed readErrors) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish(s.markUnread(nil, failed), nil)
}

// sooner is how many times more often an account is listed while it has to name members.
const sooner = 10

// autoscaledGroups returns the groups that the autoscaler scales, as last read.
func (s *Source) autoscaledGroups() []*groupState {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*groupState
	for _, e := range s.entries {
		if e.observed != nil && isAutoscaled(e.observed.state) {
			out = append(out, e.observed.state)
		}
	}
	return out
}

// readAll reads all groups, known and new ones. It returns an observation of each group that changed,
// the ids of those that could be read, and the errors of the others. err is set if the groups could
// not be listed.
func (s reader) readAll(ctx context.Context) (observations []*observation, read []string, failed readErrors, err error) {
	// Known groups are read while Temporal lists the new ones.
	listed := s.discover()
	discovering, stop := context.WithTimeout(ctx, s.latency.extend(s.cfg.DiscoverBudget, s.cfg.ReadBudget))
	defer stop()
	failed = readErrors{}
	cancelErrors := s.cancelFirst(ctx)
	observations, read = s.readKnown(ctx, cancelErrors, failed)
	fresh, err := s.found(ctx, discovering, listed)
	if err != nil {
		maps.Copy(failed, cancelErrors)
		return nil, read, failed, errors.Join(failed.join(), err)
	}
	more, also := s.readEach(ctx, fresh, nil, failed, new(atomic.Int64))
	return append(observations, more...), append(read, also...), failed, nil
}

// cancelFirst sends pending cancellations, within ReadBudget.
func (s reader) cancelFirst(ctx context.Context) readErrors {
	ctx, stop := context.WithTimeout(ctx, s.cfg.ReadBudget)
	defer stop()
	return s.sendCancellations(ctx)
}

// readKnown reads the known groups. After ReadBudget it stops waiting for the last ones, as soon as
// most are read: if most are slow, the cause is Temporal. The first refresh waits for all groups, so
// that none is missing.
func (s reader) readKnown(ctx context.Context, cancelErrors, failed readErrors) ([]*observation, []string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ids := s.readable()
	var done atomic.Int64
	if s.readBefore() {
		over := time.AfterFunc(s.cfg.ReadBudget, func() {
			tick := time.NewTicker(s.cfg.ReadBudget / 20)
			defer tick.Stop()
			for 2*done.Load() < int64(len(ids)) {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
			}
			cancel()
		})
		defer over.Stop()
	}
	return s.readEach(ctx, ids, cancelErrors, failed, &done)
}

// readEach reads groups concurrently, except those with an error in not.
func (s reader) readEach(ctx context.Context, ids []string, not, failed readErrors, done *atomic.Int64) (out []*observation, read []string) {
	asking, stop := context.WithTimeout(ctx, s.latency.extend(s.cfg.QueryBudget, s.cfg.ReadBudget))
	defer stop()
	all, errs := make([]*observation, len(ids)), make([]error, len(ids))
	each(len(ids), s.cfg.Concurrency, func(i int) {
		if errs[i] = not[ids[i]]; errs[i] == nil {
			all[i], errs[i] = s.read(ctx, asking, ids[i])
		}
		if errs[i] == nil {
			done.Add(1)
		}
	})
	for i, id := range ids {
		if errs[i] != nil {
			failed[id] = errs[i]
			continue
		}
		read = append(read, id)
		if all[i] != nil {
			out = append(out, all[i])
		}
	}
	return out, read
}

// each calls f for 0 … n-1, at most k at once.
func each(n, k int, f func(int)) {
	next := make(chan int)
	var wg sync.WaitGroup
	for range min(n, k) {
		wg.Go(func() {
			for i := range next {
				f(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	wg.Wait()
}

// accept stores observations and publishes the changes. It discards an observation that is older than
// the stored one, or that may show a request and not its cancellation. read are the groups that could
// be read, also those without a change, failed those that could not. began is zero unless all groups
// were read.
func (s *Source) accept(observations []*observation, read []string, failed readErrors, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.markUnread(read, failed)
	var gone []*entry
	for _, r := range observations {
		e := s.entries[r.id]
		switch {
		case r.closed && (e == nil || e.observed != nil && e.observed.clock > r.clock):
		case r.closed:
			delete(s.entries, r.id)
			changed = slices.DeleteFunc(changed, func(c *entry) bool { return c == e })
			gone = append(gone, e)
		default:
			if e = s.entry(r.id); s.acceptOne(e, r) && !slices.Contains(changed, e) {
				changed = append(changed, e)
			}
		}
	}
	if !began.IsZero() {
		s.refreshed = began
	}
	s.publish(changed, gone)
}

// acceptOne stores an observation, and reports whether it was not discarded.
func (s *Source) acceptOne(e *entry, r *observation) bool {
	if len(e.cancellations) > 0 || r.clock < e.notBefore || e.observed != nil && e.observed.clock > r.clock {
		s.count.discarded.Add(1)
		return false
	}
	before := e.acked
	e.observed = r
	for _, p := range e.pending {
		p.confirmed = r.contains(p)
	}
	e.pending = slices.DeleteFunc(e.pending, func(p *request) bool { return p.confirmed })
	e.rebuild()
	e.noteRemoved(before)
	return true
}

// rebuild applies the pending requests to the observation.
func (e *entry) rebuild() {
	if e.observed == nil {
		e.all, e.acked = nil, nil
		return
	}
	var all, acked []signal
	for _, p := range e.pending {
		all = append(all, p.signal)
		if p.acked {
			acked = append(acked, p.signal)
		}
	}
	e.all, e.acked = e.observed.withRequests(all), e.observed.withRequests(acked)
	e.shareRemoved()
}
