package snapshot

import (
	"sync/atomic"
	"time"
)

type counters struct {
	queries, unanswered, unchanged, replays, discarded, failed, undiscovered, cancelled, lists, listsFailed atomic.Int64
}

// Numbers are the state of the snapshot for metrics. Counters grow from the start
// of the process.
type Numbers struct {
	// Refreshed is when the last successful Refresh began; Listed is by account.
	Refreshed time.Time
	Listed    map[string]time.Time
	Groups    int
	Instances int
	// Unconfirmed requests are durable or being sent, and no observation contains them yet.
	// Cancellations counts those that are not durable yet.
	Unconfirmed, Cancellations int
	// Unnamed members are shown although their machines are not known.
	Unnamed int
	// Discovered is when Temporal last listed all groups.
	Discovered time.Time
	// Unread groups are shown as they were last read, LeftOut ones were never read
	// and are not shown.
	Unread, LeftOut int
	// Silent groups did not answer their last query: no worker runs.
	Silent int

	Queries, QueriesUnanswered int64
	// QueriesSkipped counts groups that had not changed since their last observation.
	QueriesSkipped int64
	// Replays counts observations from memo and history, Discarded those that were older than an
	// accepted one, RefreshesFailed refreshes that could not read the state.
	Replays, Discarded, RefreshesFailed int64
	// Undiscovered counts refreshes that ended before Temporal had listed all groups.
	Undiscovered int64
	// Cancelled counts requests with an unknown outcome whose cancellation is durable.
	Cancelled int64
	// Lists and ListsFailed count the clouds' lists.
	Lists, ListsFailed int64
}

// Numbers returns the current numbers.
func (s *Source) Numbers() Numbers {
	shown := s.shown.Load()
	n := Numbers{
		Refreshed: shown.stats.Refreshed, Listed: s.lists.ages(), Groups: len(shown.groups),
		Queries: s.count.queries.Load(), QueriesUnanswered: s.count.unanswered.Load(), QueriesSkipped: s.count.unchanged.Load(),
		Replays: s.count.replays.Load(), Discarded: s.count.discarded.Load(), RefreshesFailed: s.count.failed.Load(),
		Undiscovered: s.count.undiscovered.Load(), Cancelled: s.count.cancelled.Load(), Lists: s.count.lists.Load(), ListsFailed: s.count.listsFailed.Load(),
	}
	for _, g := range shown.groups {
		n.Instances += len(g.Instances)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.Discovered = s.discovered
	for _, e := range s.entries {
		switch {
		case e.unread != nil && e.observed != nil:
			n.Unread++
		case e.unread != nil:
			n.LeftOut++
		}
		n.Unconfirmed += len(e.pending)
		n.Cancellations += len(e.cancellations)
		if e.observed != nil && !e.observed.answered {
			n.Silent++
			for _, m := range e.observed.state.Members {
				if isUnnamed(m) {
					n.Unnamed++
				}
			}
		}
	}
	return n
}
