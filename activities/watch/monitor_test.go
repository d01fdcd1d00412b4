package watch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// oneNode is a Kubernetes API with the node a.
type oneNode struct {
	activities.Kubernetes
	activities.KubeAPI
	// list returns whether the node is ready.
	list func(context.Context) bool
}

func (k oneNode) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k, nil
}

func (k oneNode) Nodes(ctx context.Context) ([]live.KubeNode, error) {
	return []live.KubeNode{{Name: "a", Ready: k.list(ctx)}}, nil
}

// restingGroup is a group that waits until it is first woken, and then ends.
type restingGroup struct {
	Monitored
	in      AwaitChangeInput
	started time.Time
	listErr error
	// inputHangs lets the read of the history take all its time.
	inputHangs bool

	once   sync.Once
	woken  chan struct{}
	change Change
}

func newRestingGroup(every time.Duration, list func(context.Context) bool) (*restingGroup, *Watch) {
	nodes := WatchNodesInput{Cluster: fixture.Ref, Kube: wire.KubeTarget{Ref: fixture.Ref}, Nodes: []string{"a"}}
	g := &restingGroup{in: AwaitChangeInput{Nodes: nodes, Every: every}, started: time.Now(), woken: make(chan struct{})}
	rec := cluster.Record{Ref: fixture.Ref, Endpoint: "https://192.0.2.1", Pinned: cluster.Pinned{Bundle: "bundle"}}
	kube := &activities.KubeClients{Kube: oneNode{list: list}, Store: fixture.Records{Rec: rec}}
	return g, &Watch{Kube: kube, Timing: wire.DefaultTiming(), Monitored: g, MonitorSlots: 2}
}

func (g *restingGroup) isWoken() bool {
	select {
	case <-g.woken:
		return true
	default:
		return false
	}
}

func (g *restingGroup) List(context.Context) ([]string, error) {
	if g.isWoken() {
		return nil, nil
	}
	if g.listErr != nil {
		return nil, g.listErr
	}
	return []string{"g"}, nil
}

func (g *restingGroup) Describe(context.Context, string) (GroupWaits, error) {
	if g.isWoken() {
		return GroupWaits{}, fault.New(fault.NotFound, "describe", "it has ended")
	}
	return GroupWaits{Current: Wait{ActivityID: "1"}, Started: g.started}, nil
}

func (g *restingGroup) Input(ctx context.Context, _ Wait) (AwaitChangeInput, error) {
	if g.inputHangs {
		<-ctx.Done()
	}
	return g.in, ctx.Err()
}

func (g *restingGroup) Wake(ctx context.Context, _ Wait, c Change) error {
	if ctx.Err() == nil {
		g.once.Do(func() { g.change = c; close(g.woken) })
	}
	return ctx.Err()
}

// startMonitor runs MonitorGroups for at most five minutes. The function waits for its result.
func startMonitor(t *testing.T, w *Watch, in wire.Monitor) (result func() wire.Monitor) {
	t.Helper()
	done := make(chan wire.Monitor, 1)
	go func() {
		var out wire.Monitor
		if err := fixture.Execute(t, nil, func(ctx context.Context) (err error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			out, err = w.MonitorGroups(ctx, in)
			return err
		}); err != nil {
			t.Error(err)
		}
		done <- out
	}()
	return func() wire.Monitor { return <-done }
}

func watchNodes(t *testing.T, w *Watch, in WatchNodesInput) (out NodesSeen, err error) {
	t.Helper()
	err = fixture.Execute(t, nil, func(ctx context.Context) (err error) {
		out, err = w.WatchNodes(ctx, in)
		return err
	})
	return out, err
}

func diesAfter(d, read time.Duration) func(context.Context) bool {
	death := time.Now().Add(d)
	return func(context.Context) bool {
		defer time.Sleep(read)
		return time.Now().Before(death)
	}
}

// Without a monitor, Temporal repeats WatchNodes one interval after each attempt. The monitor is no later, however long a read takes.
func TestMonitorIsNoLaterThanRepeatedReads(t *testing.T) {
	const every, handOver = time.Minute, 2 * time.Second
	for _, read := range []time.Duration{0, 4 * time.Second} {
		for _, death := range []time.Duration{time.Second, every - time.Millisecond, every + time.Millisecond, 100 * time.Second} {
			var released, now time.Duration
			var want, got NodesSeen
			synctest.Test(t, func(t *testing.T) {
				g, w := newRestingGroup(every, diesAfter(death, read))
				w.Monitored = nil
				for want.Down == nil && time.Since(g.started) < time.Hour {
					time.Sleep(every)
					want, _ = watchNodes(t, w, g.in.Nodes) // NotYet until it has a result
				}
				released = time.Since(g.started)
			})
			synctest.Test(t, func(t *testing.T) {
				g, w := newRestingGroup(every, diesAfter(death, read))
				defer startMonitor(t, w, wire.Monitor{})()
				<-g.woken
				time.Sleep(handOver)
				in := g.in.Nodes
				in.First = g.change.Nodes
				got, _ = watchNodes(t, w, in) // an error has no result
				now = time.Since(g.started)
			})
			if diff := cmp.Diff(want, got); diff != "" || want.Down == nil || now > released {
				t.Errorf("with reads of %s, a death after %s is known after %s, before after %s; (-want +got):\n%s", read, death, now, released, diff)
			}
		}
	}
}

// A killed worker cost the released commit the heartbeat timeout of an attempt and another interval.
func TestLostMonitorIsNoLaterThanALostAttempt(t *testing.T) {
	const attemptTimeout, handOver = 10 * time.Second, 2 * time.Second
	for _, every := range []time.Duration{time.Second, SpotInterval, 25 * time.Second, 30 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			g, w := newRestingGroup(every, diesAfter(time.Hour, 0))
			next := startMonitor(t, w, wire.Monitor{})()
			if lost := MonitorTimeout(next) + handOver; lost > attemptTimeout+every {
				t.Errorf("reads every %s pause for %s", every, lost)
			}
			usual := next.Heartbeat == w.Timing.Heartbeat
			if usual != (every >= 30*time.Second) || !usual && time.Since(g.started) > w.Timing.Heartbeat {
				t.Errorf("with reads every %s, heartbeats are %s apart after %s", every, next.Heartbeat, time.Since(g.started))
			}
			began := time.Now()
			if startMonitor(t, w, next)(); time.Since(began) < 5*time.Minute {
				t.Errorf("with reads every %s, the next run ends after %s, too", every, time.Since(began))
			}
		})
	}
}

// The monitor's read counts only if it is recent and the group's own agrees with it.
func TestMonitorReportIsOnlyTheFirstRead(t *testing.T) {
	down := NodesSeen{Down: []string{"a"}}
	for name, tc := range map[string]struct {
		first      NodesSeen
		age, takes time.Duration
		ready      bool
		reads      int32
	}{
		"confirmed":          {first: down, age: 3 * time.Second, takes: 7 * time.Second, reads: 1},
		"ready again":        {first: down, takes: 10 * time.Second, ready: true, reads: 2}, // the second is the one with etcd
		"another change":     {first: NodesSeen{Silent: true}, takes: 20 * time.Second, reads: 2},
		"old":                {first: down, age: 2 * time.Minute, takes: 10 * time.Second, reads: 2},
		"its clock is ahead": {first: down, age: -time.Hour, takes: 10 * time.Second, reads: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reads atomic.Int32
			g, w := newRestingGroup(time.Minute, func(context.Context) bool { reads.Add(1); return tc.ready })
			in := g.in.Nodes
			in.First = &MonitorReport{Seen: tc.first, At: time.Now().Add(-tc.age), Number: 2}
			got, err := watchNodes(t, w, in)
			if (got.Down == nil) != tc.ready || (err != nil) != tc.ready || time.Since(g.started) != tc.takes || reads.Load() != tc.reads {
				t.Errorf("%s: %+v, %v after %s and %d reads", name, got, err, time.Since(g.started), reads.Load())
			}
		})
	}
}

// No fault of the monitor leaves a group unread.
func TestMonitorWakesInSpiteOfFaults(t *testing.T) {
	for name, tc := range map[string]struct {
		change   func(*restingGroup)
		monitors int
		woken    time.Duration
	}{
		"two at once":       {func(*restingGroup) {}, 2, time.Minute},
		"the list fails":    {func(g *restingGroup) { g.listErr = fault.New(fault.Unavailable, "list", "refused") }, 1, time.Minute},
		"the history hangs": {func(g *restingGroup) { g.inputHangs = true }, 1, readTimeout},
		"an empty input":    {func(g *restingGroup) { g.in = AwaitChangeInput{} }, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, w := newRestingGroup(time.Minute, diesAfter(time.Second, 0))
				tc.change(g)
				for range tc.monitors {
					defer startMonitor(t, w, wire.Monitor{Read: map[string]int64{"g": 0}})()
				}
				time.Sleep(tc.woken)
				if synctest.Wait(); !g.isWoken() {
					t.Errorf("the group is not woken after %s", tc.woken)
				}
			})
		})
	}
}

// A read that ignores its deadline ends the monitor, so that another worker gets the groups. It proves neither health nor a change.
func TestMonitorGivesUpAHungRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hang = 2*readTimeout + time.Second
		g, w := newRestingGroup(time.Minute, diesAfter(time.Hour, hang))
		got := startMonitor(t, w, wire.Monitor{})()
		if diff := cmp.Diff(map[string]int64{"g": 0}, got.Read); diff != "" || time.Since(g.started) != time.Minute+hang || g.isWoken() {
			t.Errorf("it ends after %s; the group is woken: %t; reads (-want +got):\n%s", time.Since(g.started), g.isWoken(), diff)
		}
	})
}
