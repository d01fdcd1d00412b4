package components

import (
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// The defaults of the controller manager and the scheduler (RecommendedDefaultLeaderElectionConfiguration in k8s.io/component-base).
const (
	LeaseDuration = 15 * time.Second
	RenewDeadline = 10 * time.Second
	RetryPeriod   = 2 * time.Second
)

// The kubelet restarts a container at once, then after a pause that doubles, and forgets that when the container has run for twice
// the longest one.
const (
	firstBackOff   = 10 * time.Second
	longestBackOff = 5 * time.Minute
)

// startTime is how long a leader takes to start its controllers, and so to find that it cannot. A guess.
const startTime = 5 * time.Second

// Election is that for one Lease, by the rules of client-go's package leaderelection. It catches up when it is called, so that it costs
// nothing in between. Times must not go back.
//
// Real candidates have a jitter. Here, of those that see the Lease expire at the same time, the one that has run longest wins: during a
// rollout that is one which has not been changed. No leader gives up the Lease when it stops, although a real scheduler does.
type Election struct {
	lease live.Lease
	// written is when the Lease last changed.
	written time.Time
	// leader renews the Lease; nil if none does.
	leader    *process
	processes []*process
	serial    int
}

// process is the component on one node.
type process struct {
	node string
	fate Fate
	// started is in the future during a back-off, and ends is zero unless it is going to exit.
	started, ends time.Time
	backOff       time.Duration
	exits         int
}

// Start starts the component on a node, in the place of one that runs there.
func (e *Election) Start(now time.Time, node string, fate Fate) {
	e.Stop(now, node)
	e.processes = append(e.processes, &process{node: node, fate: fate, started: now})
}

// Stop ends the component on a node, if it has one.
func (e *Election) Stop(now time.Time, node string) {
	e.advance(now)
	if e.leader != nil && e.leader.node == node {
		e.leader = nil
	}
	e.processes = slices.DeleteFunc(e.processes, func(p *process) bool { return p.node == node })
}

// Overwrite is another client's change of the holder. The leader fails to renew, and exits at its deadline.
func (e *Election) Overwrite(now time.Time, holder string) {
	e.advance(now)
	if p := e.leader; p != nil && p.ends.IsZero() {
		p.ends = e.written.Add(RetryPeriod + RenewDeadline)
	}
	e.leader, e.lease.Holder, e.written = nil, holder, now
}

// Lease returns the object. Its holder is empty before the first election.
func (e *Election) Lease(now time.Time) live.Lease {
	e.advance(now)
	return e.lease
}

// Leader returns the node that renews the Lease; empty if none does.
func (e *Election) Leader(now time.Time) string {
	if e.advance(now); e.leader == nil {
		return ""
	}
	return e.leader.node
}

// State returns whether the component of a node waits for its restart, and how often it has exited.
func (e *Election) State(now time.Time, node string) (down bool, exits int) {
	e.advance(now)
	for _, p := range e.processes {
		if p.node == node {
			return p.started.After(now), p.exits
		}
	}
	return false, 0
}

func (e *Election) advance(now time.Time) {
	for {
		p, at := e.next()
		if p == nil || at.After(now) {
			e.renew(now)
			return
		}
		if e.renew(at); p.ends.IsZero() {
			e.acquire(p, at)
		} else {
			e.exit(p)
		}
	}
}

// next returns the process that is the next to exit or to take the Lease, and when.
func (e *Election) next() (first *process, at time.Time) {
	for _, p := range e.processes {
		t := p.ends
		if t.IsZero() && e.leader == nil {
			// A candidate counts from when it has first seen the Lease as it is.
			if t = p.started; e.written.After(t) {
				t = e.written
			}
			if e.lease.Holder != "" {
				t = t.Add(LeaseDuration)
			}
		}
		if !t.IsZero() && (first == nil || t.Before(at) || t.Equal(at) && p.started.Before(first.started)) {
			first, at = p, t
		}
	}
	return first, at
}

func (e *Election) renew(now time.Time) {
	if e.leader != nil {
		e.lease.Renewed = e.lease.Acquired.Add(now.Sub(e.lease.Acquired).Truncate(RetryPeriod))
		e.written = e.lease.Renewed
	}
}

func (e *Election) acquire(p *process, at time.Time) {
	e.lease = live.Lease{
		Holder: fmt.Sprintf("%s_00000000-0000-4000-8000-%012x", p.node, e.serial), Duration: LeaseDuration, Acquired: at, Renewed: at, Transitions: e.serial,
	}
	e.leader, e.written = p, at
	if e.serial++; p.fate != Runs {
		p.ends = at.Add(startTime)
	}
}

func (e *Election) exit(p *process) {
	if e.leader == p {
		e.leader = nil
	}
	if p.ends.Sub(p.started) > 2*longestBackOff {
		p.backOff = 0
	}
	p.started, p.ends = p.ends.Add(p.backOff), time.Time{}
	p.backOff = min(max(2*p.backOff, firstBackOff), longestBackOff)
	p.exits++
}
