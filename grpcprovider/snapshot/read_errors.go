package snapshot

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A group that cannot be read must not stop the autoscaler for all others. It is shown as it
// was last read, and is read again in the background. Until then its requests are refused, and
// its min and max are shown as its target, so that the autoscaler neither asks for machines nor
// drains nodes that it cannot delete.
//
// If most groups cannot be read, the cause is Temporal, and Refresh fails as a whole.

// readErrors are the errors of groups that could not be read, by workflow id.
type readErrors map[string]error

func (f readErrors) join() error {
	var errs []error
	for _, id := range sortedKeys(f) {
		errs = append(errs, f[id])
	}
	return errors.Join(errs...)
}

// refreshError returns the error of a refresh in which too many groups failed. The first refresh
// tolerates none before AllGroupsUntil: the autoscaler would lose groups that it knew before.
func (s reader) refreshError(read int, failed readErrors) error {
	switch {
	case len(failed) == 0:
		return nil
	case read == 0, read < len(failed):
		return failed.join()
	case s.cfg.now().Before(s.cfg.AllGroupsUntil) && !s.readBefore():
		return failed.join()
	}
	return nil
}

func (s reader) readBefore() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.refreshed.IsZero()
}

// markUnread records which groups could be read and which could not, and returns the entries
// whose state changes by that. mu is held.
func (s *Source) markUnread(read []string, failed readErrors) (changed []*entry) {
	for _, id := range read {
		if e := s.entries[id]; e != nil && e.unread != nil {
			s.cfg.Log.Info("the group can be read again", "group", groupOf(e), "after", s.cfg.now().Sub(e.unreadSince).Round(time.Second))
			e.unread, e.unreadSince = nil, time.Time{}
			changed = append(changed, e)
		}
	}
	for _, id := range sortedKeys(failed) {
		e := s.entry(id)
		if e.unread == nil {
			e.unreadSince = s.cfg.now()
			s.cfg.Log.Error("a group cannot be read; it is shown as it was last read, and its requests are refused",
				"group", groupOf(e), "seen", e.observed != nil, "error", failed[id])
			changed = append(changed, e)
		}
		e.unread = failed[id]
	}
	return changed
}

// readable returns the groups that a refresh waits for: those that could be read the last time,
// or all if there are none. The others are read in the background.
func (s reader) readable() (ids []string) {
	s.mu.Lock()
	var later []string
	for id, e := range s.entries {
		if e.unread == nil {
			ids = append(ids, id)
		} else {
			later = append(later, id)
		}
	}
	s.mu.Unlock()
	if len(ids) == 0 {
		ids, later = later, nil
	}
	slices.Sort(ids)
	for _, id := range later {
		s.readLater(id)
	}
	return ids
}

// readLater reads a group in the background.
func (s reader) readLater(id string) {
	s.inBackground(id, func(ctx context.Context) {
		asking, stop := context.WithTimeout(ctx, s.latency.extend(s.cfg.QueryBudget, s.cfg.ReadBudget))
		defer stop()
		if err := s.sendCancellations(ctx)[id]; err != nil {
			return // it stays unread, for the reason that it has
		}
		r, err := s.read(ctx, asking, id)
		if err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			if e := s.entries[id]; e != nil && e.unread != nil {
				e.unread = err
			}
			return
		}
		var observations []*observation
		if r != nil {
			observations = append(observations, r)
		}
		s.accept(observations, []string{id}, nil, time.Time{})
	})
}

// discovery is one list of the running groups, from Temporal's index. Only new groups depend on it:
// known ones are read directly.
type discovery struct {
	done chan struct{}
	err  error
}

// discover lists the groups in the background, unless a list is under way.
func (s reader) discover() *discovery {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.discovery != nil {
		return s.discovery
	}
	d := &discovery{done: make(chan struct{})}
	s.discovery = d
	known := sortedKeys(s.entries)
	s.background(func(ctx context.Context) {
		ctx, stop := context.WithTimeout(ctx, listTimeout)
		defer stop()
		began := time.Now()
		ids, err := s.back.groups(ctx, s.cfg.Cluster, known)
		if err == nil {
			s.latency.record(time.Since(began))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if d.err = err; err == nil {
			s.discovered = s.cfg.now()
			s.indexed = slices.DeleteFunc(ids, func(id string) bool {
				return s.cfg.Cluster != "" && !strings.HasPrefix(id, cluster.GroupID(s.cfg.Cluster, ""))
			})
			slices.Sort(s.indexed)
			s.indexed = slices.Compact(s.indexed)
		}
		s.discovery = nil
		close(d.done)
	})
	return d
}

// found waits for a discovery, and returns the new groups. It waits until ctx ends while no group is
// known, otherwise only until stop ends. Groups of a discovery that ended later are returned by the
// next call.
func (s reader) found(ctx, stop context.Context, d *discovery) ([]string, error) {
	s.mu.Lock()
	needed := s.discovered.IsZero() || len(s.entries) == 0
	s.mu.Unlock()
	if needed {
		stop = ctx
	}
	select {
	case <-d.done:
	case <-stop.Done():
		if needed {
			return nil, fault.New(fault.Unavailable, op, "list groups: %v", stop.Err())
		}
		s.count.undiscovered.Add(1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.err != nil { // nil while it is under way
		s.count.undiscovered.Add(1)
		if needed {
			return nil, d.err
		}
		s.cfg.Log.Debug("groups cannot be listed; known groups are still read", "error", d.err)
	}
	ids := s.indexed
	s.indexed = nil
	return slices.DeleteFunc(ids, func(id string) bool { return s.entries[id] != nil }), nil
}
