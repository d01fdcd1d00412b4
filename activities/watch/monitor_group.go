package watch

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/health"
)

const (
	// readTimeout limits one read of the monitor, as it does an attempt of the activity that it stands for.
	readTimeout = time.Minute
	// SpotInterval is the longest time between two reads of which spot machines the cloud is about to end. AWS gives notice two minutes
	// before (EC2, Spot Instance interruption notices), and most of that is for the drain.
	SpotInterval = 15 * time.Second
)

// follower makes the reads of one group. It asks Temporal for the group's wait before each, so it needs no message when that changes.
type follower struct {
	*monitor
	id string
	// inherited is when the previous monitor last read the nodes.
	inherited time.Time
	// events is the length of the group's history at the last step.
	events int64
	// own are the group's conditions as of a history with the length ownAt.
	own   GroupConditions
	ownAt int64

	wait Wait
	in   AwaitChangeInput
	// due is the time of the next read of the nodes, and compared the number of the last comparison since Comparison.Last.
	due      time.Time
	compared int64
}

// step does what is due, and returns the time until the next step.
func (f *follower) step(ctx context.Context) time.Duration {
	waits, err := f.learn(ctx)
	active := waits.Works || waits.Events != f.events
	f.events = waits.Events
	switch {
	case err != nil:
		if ctx.Err() == nil && !fault.Is(err, fault.NotFound) {
			activity.GetLogger(ctx).Warn("the nodes of a group are not read", "workflow", f.id, "error", err)
		}
		return min(f.Timing.Nodes, SpotInterval)
	case waits.Current == Wait{} && active: // the next wait is found before its first read is due
		return cmp.Or(f.in.Every, min(f.Timing.Nodes, SpotInterval))
	case waits.Current == Wait{}:
		return cmp.Or(f.in.Every, f.Timing.Nodes)
	case time.Now().Before(f.due):
		return time.Until(f.due)
	}
	if c, wait := f.in.Comparison, f.wait; c != nil && f.comparisonIsDue(time.Now()) {
		f.running.Go(func() {
			f.check(ctx, wait, &Change{Cloud: true}, func(ctx context.Context) bool { return f.cloudAgrees(ctx, *c) })
		})
	}
	f.in.Nodes.read++
	var change Change
	if f.check(ctx, f.wait, &change, func(ctx context.Context) bool { return f.nodesAgree(ctx, &change) }) {
		f.noteRead(f.id)
	}
	f.due = time.Now().Add(f.in.Every)
	return f.in.Every
}

// MetricCondition is the gauge of the conditions of a group that are not True, by cluster, group, type, status and reason.
const MetricCondition = "ichor_condition"

// reportConditions reports those that the group itself has, which change only with its history. While it does not answer, the last ones
// stay. Only what is wrong has a series, and that returns to 0 when it is not reported again.
func (f *follower) reportConditions(ctx context.Context) {
	if f.events != f.ownAt && f.events != 0 {
		asking, cancel := context.WithTimeout(ctx, min(attempt.NodeTimeout, f.Timing.Nodes))
		defer cancel()
		if own, err := f.Monitored.Conditions(asking, f.id); err == nil {
			f.own, f.ownAt = own, f.events
		}
	}
	for _, c := range f.own.Conditions {
		if c.Status != health.True {
			tags := map[string]string{
				"cluster": f.own.Cluster, "group": f.own.Group, "type": string(c.Type), "status": string(c.Status), "reason": string(c.Reason),
			}
			f.conditions.Report(ctx, MetricCondition, tags, 1, max(f.in.Every, f.Timing.Nodes)+readTimeout)
		}
	}
}

// learn reads the group's waits, ends the cancelled ones, and takes up a new one.
func (f *follower) learn(ctx context.Context) (GroupWaits, error) {
	asking, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	waits, err := f.Monitored.Describe(asking, f.id)
	for _, w := range waits.Cancelled {
		_ = f.Monitored.Wake(asking, w, Change{}) // the next step tries again
	}
	if err != nil || waits.Current == f.wait || waits.Current == (Wait{}) {
		return waits, err
	}
	in, err := f.Monitored.Input(asking, waits.Current)
	if err == nil && (in.Every <= 0 || in.Comparison != nil && in.Comparison.Every <= 0) {
		err = fault.New(fault.Invalid, "read what "+f.id+" waits for", "it has no interval")
	}
	if err != nil {
		f.wake(ctx, waits.Current, Change{}) // the group reads its nodes itself
		return waits, err
	}
	f.noteInterval(in.Every)
	// The group has read everything just before it began to wait. Temporal's clock may be ahead of the worker's.
	now := time.Now()
	f.wait, f.in, f.compared = waits.Current, in, 0
	f.due = now.Add(in.Every - max(min(now.Sub(waits.Started), now.Sub(f.inherited)), 0))
	f.in.Nodes.read = 1 + int32(min(max(now.Sub(waits.Started)/in.Every-1, 0), nodesPerEtcd-1))
	if c := in.Comparison; c != nil { // a change of workers repeats a comparison rather than leaving it out
		f.compared = max(int64(now.Add(-2*in.Every).Sub(c.Last)/c.Every), 0)
	}
	return waits, nil
}

// comparisonIsDue reports whether the time of a comparison comes before the next read of the nodes, once for each. It leaves the group its own.
func (f *follower) comparisonIsDue(now time.Time) bool {
	c, last := f.in.Comparison, f.compared
	f.compared = max(int64(now.Add(f.in.Every).Sub(c.Last)/c.Every), last)
	return f.compared > last && f.compared%ComparisonsPerOwn != 0
}

// check makes a read, and wakes the group unless it agrees with what the group knows. The group's own activity then reports the change,
// the error or the panic.
func (f *follower) check(ctx context.Context, w Wait, change *Change, agrees func(context.Context) bool) (ok bool) {
	select {
	case f.slots <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	defer func() {
		<-f.slots
		if p := recover(); p != nil {
			activity.GetLogger(ctx).Error("a read of the monitor has panicked", "workflow", f.id, "panic", p)
		}
		if !ok {
			f.wake(ctx, w, *change)
		}
	}()
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	defer time.AfterFunc(2*readTimeout, f.giveUp).Stop() // a read can hang in a file system, which ignores the context
	return agrees(reading)
}

// wake ends a wait, unless the monitor is ending. After a failure the next step finds the same cause.
func (f *follower) wake(ctx context.Context, w Wait, change Change) {
	if ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := f.Monitored.Wake(ctx, w, change); err != nil {
		activity.GetLogger(ctx).Warn("a group cannot be told of a change", "workflow", f.id, "error", err)
	}
}

// nodesAgree reads the nodes, and adds a read that differs to change.
func (f *follower) nodesAgree(ctx context.Context, change *Change) bool {
	in, began := f.in.Nodes, time.Now()
	if len(f.endingNodes(ctx, in)) > len(in.Known.Ending) {
		return false
	}
	seen, err := f.seeNodes(ctx, in)
	if err != nil {
		return false
	}
	if !seen.same(in.Known) {
		change.Nodes = &MonitorReport{Seen: seen, At: time.Now(), Number: in.read}
		return false
	}
	if f.Observe != nil { // alerts take these attempts for a sign of life
		f.Observe(activityWatchNodes, "", time.Since(began))
	}
	return true
}

func (m *monitor) cloudAgrees(ctx context.Context, c Comparison) bool {
	out, err := m.inspect(ctx, c.Input)
	return err == nil && out.Agrees() && reflect.DeepEqual(out.Observed, c.Observed)
}
