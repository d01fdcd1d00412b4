package attempt

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"
)

// Within limits one call inside an activity to d, or to the heartbeat timeout if that is shorter.
func Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if beat := activity.GetInfo(ctx).HeartbeatTimeout; beat > 0 {
		d = min(d, beat)
	}
	return context.WithTimeout(ctx, d)
}

// NodeTimeout limits one read of the Kubernetes API: shorter than any sensible heartbeat
// timeout, longer than a slow list.
const NodeTimeout = 5 * time.Second

// concurrentCalls limits how many nodes are called at the same time.
const concurrentCalls = 16

// Each calls f for all items concurrently, and returns the error of the first item that has one.
func Each[T any](items []T, f func(int, T) error) error {
	errs := make([]error, len(items))
	slots := make(chan struct{}, concurrentCalls)
	var all sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			errs[i] = f(i, item)
		})
	}
	all.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// CalledBefore returns the latest time at which an earlier attempt may have sent a call that a node has not
// acted on yet. It is zero in the first attempt.
func CalledBefore(ctx context.Context) time.Time {
	if activity.GetInfo(ctx).Attempt > 1 {
		return time.Now()
	}
	return time.Time{}
}

// FactsTimeout limits reading the state of a node: a few small reads over one connection. It is
// shorter than any sensible heartbeat timeout.
const FactsTimeout = 15 * time.Second
