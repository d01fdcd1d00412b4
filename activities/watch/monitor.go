package watch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/health"
)

// Monitored are the node groups of the worker's task queue, by their workflow ids. None of these calls needs the store, and only the query
// of Conditions is an action that Temporal Cloud bills.
type Monitored interface {
	// List returns those that run. It may lag, and lack a group between two runs.
	List(ctx context.Context) ([]string, error)
	// Describe returns the pending AwaitChange activities of a group. Errors: NotFound when it does not run.
	Describe(ctx context.Context, id string) (GroupWaits, error)
	// Input returns the input of such an activity, and Wake completes it. One that has ended is success for Wake.
	Input(ctx context.Context, w Wait) (AwaitChangeInput, error)
	Wake(ctx context.Context, w Wait, c Change) error
	// Conditions returns those of a group by type. It queries the group, unless that has published that all are True.
	Conditions(ctx context.Context, id string) (GroupConditions, error)
	// IsFollowed reports whether a monitor runs, and has named the group in its last heartbeat.
	IsFollowed(ctx context.Context, id string) bool
}

// GroupConditions are the conditions of a group, with its name and that of its cluster.
type GroupConditions struct {
	Cluster, Group string
	Conditions     health.Conditions
}

// Wait identifies an AwaitChange activity.
type Wait struct{ WorkflowID, RunID, ActivityID string }

// GroupWaits are the pending AwaitChange activities of a group.
type GroupWaits struct {
	// Current has been the group's wait since Started; zero if there is none, or if a person has paused it.
	Current Wait
	Started time.Time
	// Cancelled stay pending until they are completed.
	Cancelled []Wait
	// Events is the length of the group's history, and Works says that it has other activities.
	Events int64
	Works  bool
}

// AwaitChangeInput says what the monitor reads for a group, and what the group knows.
type AwaitChangeInput struct {
	Nodes WatchNodesInput `json:"nodes"`
	Every time.Duration   `json:"every"`
	// Comparison is nil while the group makes all comparisons with the cloud itself.
	Comparison *Comparison `json:"comparison,omitempty"`
}

// Comparison is a comparison with the cloud that found no difference at the time Last, and is due at an interval since.
type Comparison struct {
	Input    InspectGroupInput `json:"input"`
	Observed *Observed         `json:"observed,omitempty"`
	Last     time.Time         `json:"last"`
	Every    time.Duration     `json:"every"`
}

// ComparisonsPerOwn says that a group makes one of so many comparisons itself. That one reads its nodes even if the monitor does not work.
const ComparisonsPerOwn = 4

// Change is why the monitor has woken a group.
type Change struct {
	// Cloud says that a comparison has found a difference or has failed. Otherwise a read of the nodes has.
	Cloud bool `json:"cloud,omitempty"`
	// Nodes is that read, unless it has failed or was about spot machines.
	Nodes *MonitorReport `json:"nodes,omitempty"`
}

// AwaitChange stays pending without a worker, until MonitorGroups completes it. Its input in the history is the group's request.
func (*Watch) AwaitChange(_ context.Context, _ AwaitChangeInput) (Change, error) {
	return Change{}, activity.ErrResultPending
}

// MonitorTurn is the longest time for which one MonitorGroups runs.
const MonitorTurn = 24 * time.Hour

// MonitorTimeout is the heartbeat timeout of MonitorGroups. The SDK holds heartbeats back for four fifths of it, so each is sent at once.
func MonitorTimeout(m wire.Monitor) time.Duration { return heartbeatOf(m) * 6 / 5 }

// heartbeatOf has limits, since a person may have typed the input.
func heartbeatOf(m wire.Monitor) time.Duration {
	return min(max(cmp.Or(m.Heartbeat, wire.DefaultTiming().Heartbeat), time.Second), time.Minute)
}

// heartbeatFor is the longest time between heartbeats while a group is read at an interval. A group that reads its own nodes loses the
// interval and a heartbeat timeout of ten seconds with a worker. The monitor may lose no more, and three of these seconds are for
// handing its workflow to another worker.
func heartbeatFor(every time.Duration) time.Duration { return (every + 7*time.Second) * 5 / 6 }

// MonitorGroups reads what the groups of the task queue ask for by AwaitChange, and completes that activity when something differs. It
// changes only what WatchNodes and InspectGroup do, and two at once only wake a group twice. It returns its state when no group is left,
// when the worker stops, when a group needs a shorter heartbeat timeout, or after MonitorTurn.
func (w *Watch) MonitorGroups(ctx context.Context, in wire.Monitor) (wire.Monitor, error) {
	stopping := activity.GetWorkerStopChannel(ctx)
	working, stop := context.WithTimeout(ctx, MonitorTurn)
	m := &monitor{Watch: w, read: map[string]int64{}, stops: map[string]context.CancelFunc{}, slots: make(chan struct{}, max(w.MonitorSlots, 1))}
	m.giveUp, m.heartbeat = stop, w.Timing.Heartbeat
	for id, at := range in.Read { // those of the last worker, which the list may lack
		m.follow(working, id, min(at, time.Now().Unix()))
	}
	if len(in.Read) > 0 {
		activity.RecordHeartbeat(ctx, m.state())
	}
	m.running.Go(func() {
		for m.findGroups(working) && pause(working, min(w.Timing.Nodes, 2*w.Timing.Heartbeat)) {
			continue
		}
		stop()
	})
	beats := time.NewTicker(heartbeatOf(in))
	defer beats.Stop()
	for working.Err() == nil {
		select {
		case <-beats.C:
			state := m.state()
			activity.RecordHeartbeat(ctx, state)
			if heartbeatOf(state) < heartbeatOf(in) {
				stop()
			}
		case <-stopping:
			stop()
		case <-working.Done():
		}
	}
	stop()
	m.running.Wait()
	return m.state(), nil
}

type groupKey struct{}

// ReadFor returns the workflow id of the group for which the monitor makes a call; empty for any other call.
func ReadFor(ctx context.Context) string {
	id, _ := ctx.Value(groupKey{}).(string)
	return id
}

// monitor is a running MonitorGroups.
type monitor struct {
	*Watch
	running sync.WaitGroup
	// giveUp ends the reads and the heartbeats, so that Temporal hands the monitor to a worker again.
	giveUp context.CancelFunc
	// slots limits the concurrent reads.
	slots chan struct{}
	// stops end the followers. Only the goroutine of findGroups uses it once that runs.
	stops map[string]context.CancelFunc

	mu   sync.Mutex
	read map[string]int64
	// heartbeat is that of the next run.
	heartbeat time.Duration
}

func (m *monitor) state() wire.Monitor {
	m.mu.Lock()
	defer m.mu.Unlock()
	return wire.Monitor{Heartbeat: m.heartbeat, Read: maps.Clone(m.read)}
}

// noteInterval records that a group is read at an interval.
func (m *monitor) noteInterval(every time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heartbeat = min(m.heartbeat, heartbeatFor(every))
}

// noteRead records that the nodes of a group are as the group knows them.
func (m *monitor) noteRead(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, followed := m.read[id]; followed {
		m.read[id] = time.Now().Unix()
	}
}

// follow begins to follow a group whose nodes were last read at a Unix time.
func (m *monitor) follow(ctx context.Context, id string, read int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx, m.stops[id] = context.WithCancel(context.WithValue(ctx, groupKey{}, id))
	m.read[id] = read
	f := &follower{monitor: m, id: id, inherited: time.Unix(read, 0)}
	m.running.Go(func() {
		for ctx.Err() == nil {
			wait := f.step(ctx)
			began := time.Now()
			f.reportConditions(ctx)
			pause(ctx, wait-time.Since(began))
		}
	})
}

// findGroups follows new groups, forgets those that have ended, and reports whether there may be any. A list proves no end.
func (m *monitor) findGroups(ctx context.Context) bool {
	listing, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	listed, err := m.Monitored.List(listing)
	if err != nil {
		activity.GetLogger(ctx).Warn("the node groups cannot be listed", "error", err)
		return true
	}
	slices.Sort(listed)
	for _, id := range listed {
		if m.stops[id] == nil {
			m.follow(ctx, id, 0)
		}
	}
	for id, stop := range m.stops {
		if _, found := slices.BinarySearch(listed, id); found {
			continue
		}
		if _, err := m.Monitored.Describe(listing, id); fault.Is(err, fault.NotFound) {
			stop()
			delete(m.stops, id)
			m.mu.Lock()
			delete(m.read, id)
			m.mu.Unlock()
		}
	}
	return len(m.stops) > 0
}

// pause reports whether a time has passed before ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
