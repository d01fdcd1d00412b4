package attempt

import (
	"context"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/wire"
)

// Heartbeat sends heartbeats in the background until stop is called.
func Heartbeat(ctx context.Context, step string) (stop func()) {
	_, stop = Progress(ctx, step)
	return stop
}

// Progress sends heartbeats with the last line that was reported until stop is called.
func Progress(ctx context.Context, step string) (report func(string), stop func()) {
	var mu sync.Mutex
	last := step
	report = func(line string) {
		mu.Lock()
		defer mu.Unlock()
		last = step + ": " + line
	}
	return report, beating(ctx, func() wire.Observation {
		mu.Lock()
		o, reported := wire.Observation{Saw: last}, last != step
		mu.Unlock()
		if reported { // the step alone tells the workflow nothing new
			observed(ctx, o)
		}
		return o
	})
}

// beating sends heartbeats in the background until stop is called.
func beating(ctx context.Context, last func() wire.Observation) (stop func()) {
	every := activity.GetInfo(ctx).HeartbeatTimeout / 3
	if every <= 0 {
		return func() {}
	}
	// The first heartbeat comes after one interval: the attempt's start counts as one, and
	// Temporal Cloud bills each.
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-done:
				return
			case <-ctx.Done():
				return
			case <-t.C:
				activity.RecordHeartbeat(ctx, last())
			}
		}
	}()
	return func() { close(done); <-ended }
}
