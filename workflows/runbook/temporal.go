package runbook

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"
)

// Sleep is workflow.Sleep with a reason that the timeline of the Temporal UI shows.
func Sleep(ctx workflow.Context, d time.Duration, why string) error {
	return workflow.NewTimerWithOptions(ctx, d, workflow.TimerOptions{Summary: why}).Get(ctx, nil)
}

// Await is workflow.AwaitWithTimeout with a reason that the timeline of the Temporal UI shows.
func Await(ctx workflow.Context, d time.Duration, why string, condition func() bool) (bool, error) {
	return workflow.AwaitWithOptions(ctx, workflow.AwaitOptions{Timeout: d, TimerOptions: workflow.TimerOptions{Summary: why}}, condition)
}

// VotersTimeout is how long all control planes may take to become voting members of etcd. They join
// one after the other, and on Talos 1.13 each asks every known address, with half a minute for one
// that a firewall blocks.
func VotersTimeout(bootstrap time.Duration, planes int) time.Duration {
	return bootstrap * time.Duration(max(1, planes/2))
}

// ForEach calls f for all items, for at most limit of them at the same time. It returns the first error
// after all calls have ended.
func ForEach[T any](ctx workflow.Context, name string, limit int, items []T, f func(workflow.Context, T) error) error {
	var first error
	slots, wg := workflow.NewSemaphore(ctx, int64(limit)), workflow.NewWaitGroup(ctx)
	for i, item := range items {
		wg.Add(1)
		workflow.GoNamed(ctx, fmt.Sprintf("%s %d", name, i+1), func(ctx workflow.Context) {
			defer wg.Done()
			err := slots.Acquire(ctx, 1)
			if err == nil {
				defer slots.Release(1)
				err = f(ctx, item)
			}
			if first == nil {
				first = err
			}
		})
	}
	wg.Wait(ctx)
	return first
}
