package inventory

import (
	"maps"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// ExistenceTracker decides whether a resource that the cloud does not show is really missing,
// or only not visible yet. It is missing if it is older than window, if the cloud has confirmed
// its deletion, or if it has been invisible for window. A new process knows nothing of these, so
// it waits for window again.
type ExistenceTracker struct {
	window time.Duration
	now    func() time.Time

	mu        sync.Mutex
	createdBy map[string]time.Time // the resource was created at this time or before
	deleted   map[string]time.Time // the cloud confirmed the deletion
	missing   map[string]absence
}

// absence is the time of the first and of the last read that did not find a resource.
type absence struct{ first, last time.Time }

// NewExistenceTracker returns one that knows no resource.
func NewExistenceTracker(window time.Duration, now func() time.Time) *ExistenceTracker {
	return &ExistenceTracker{window: window, now: now, createdBy: map[string]time.Time{}, deleted: map[string]time.Time{}, missing: map[string]absence{}}
}

// maxTracked is the number of entries above which old ones are dropped.
const maxTracked = 20000

// Seen records that a resource exists and when it was created, if that is known.
func (s *ExistenceTracker) Seen(id string, created time.Time) {
	now := s.now()
	if created.IsZero() || created.After(now) {
		created = now
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.missing, id) // it stays in deleted: this read may be outdated
	if old, ok := s.createdBy[id]; !ok || created.Before(old) {
		s.createdBy[id] = created
	}
	for _, m := range []map[string]time.Time{s.createdBy, s.deleted} {
		if len(m) > maxTracked {
			maps.DeleteFunc(m, func(_ string, at time.Time) bool { return now.Sub(at) > 2*s.window })
		}
	}
	if len(s.missing) > maxTracked {
		maps.DeleteFunc(s.missing, func(_ string, a absence) bool { return now.Sub(a.last) > s.window })
	}
}

// IsNew reports whether a resource is known to be younger than the window.
func (s *ExistenceTracker) IsNew(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	created, known := s.createdBy[id]
	return known && s.now().Sub(created) < s.window
}

// Creating records that a resource may exist from now on. Earlier reads do not count any more.
func (s *ExistenceTracker) Creating(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.missing, id)
	delete(s.deleted, id)
}

// Deleted records that the cloud has confirmed the deletion of a resource.
func (s *ExistenceTracker) Deleted(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleted[id] = s.now()
}

// Missing records that a read did not find a resource. The error is NotFound if the resource does
// not exist, and NotYet if it may only be invisible.
func (s *ExistenceTracker) Missing(op, id string) error {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	a, ok := s.missing[id]
	if !ok || now.Sub(a.last) > s.window { // between reads that are further apart it may have been visible
		a.first = now
	}
	a.last = now
	s.missing[id] = a
	created, known := s.createdBy[id]
	_, deleted := s.deleted[id]
	if deleted || known && now.Sub(created) >= s.window || now.Sub(a.first) >= s.window {
		return fault.New(fault.NotFound, op, "%s does not exist", id)
	}
	return &fault.Error{
		Kind: fault.NotYet, Op: op,
		Message: id + " is not visible; it counts as missing after " + s.window.String(),
	}
}
