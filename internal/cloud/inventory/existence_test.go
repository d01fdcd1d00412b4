package inventory

import (
	"fmt"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

func TestExistenceTracker(t *testing.T) {
	now := time.Unix(1e9, 0)
	s := NewExistenceTracker(time.Minute, func() time.Time { return now })
	absent := func(id string, want fault.Kind) {
		t.Helper()
		if err := s.Missing("read", id); !fault.Is(err, want) {
			t.Errorf("%s after %s: %v, want %s", id, now.Sub(time.Unix(1e9, 0)), err, want)
		}
	}
	s.Seen("old", now.Add(-time.Hour))
	s.Seen("young", now)
	s.Seen("confirmed", now)
	s.Deleted("confirmed")
	s.Seen("confirmed", now) // in an outdated answer
	absent("old", fault.NotFound)
	absent("young", fault.NotYet)
	absent("unknown", fault.NotYet)
	absent("confirmed", fault.NotFound)
	now = now.Add(40 * time.Second)
	absent("unknown", fault.NotYet)
	absent("young", fault.NotYet)
	s.Seen("back", now)
	absent("back", fault.NotYet)
	now = now.Add(20 * time.Second)
	absent("unknown", fault.NotFound)
	absent("young", fault.NotFound)
	s.Seen("back", now) // it was only invisible
	absent("back", fault.NotYet)
	// A read that is too old does not count.
	absent("twice", fault.NotYet)
	now = now.Add(time.Hour)
	absent("twice", fault.NotYet)
	// Nor does one from before a create.
	absent("made", fault.NotYet)
	now = now.Add(50 * time.Second)
	s.Creating("made")
	now = now.Add(20 * time.Second)
	absent("made", fault.NotYet)
}

func TestExistenceTrackerDropsOldEntries(t *testing.T) {
	now := time.Unix(1e9, 0)
	s := NewExistenceTracker(time.Minute, func() time.Time { return now })
	for n := range maxTracked + 1 {
		s.Seen(fmt.Sprint("i-", n), now)
	}
	now = now.Add(time.Hour)
	s.Seen("last", now)
	if len(s.createdBy) > 2 {
		t.Errorf("%d are remembered", len(s.createdBy))
	}
}
