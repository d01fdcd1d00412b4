package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// mirrorInterval is the time between two copies of the store to its mirror, and so about what is lost with the machine.
const mirrorInterval = time.Minute

// lastCopyLimit is for the copy of a worker that stops. ichor down kills it after 20 seconds, of which activities have ten.
const lastCopyLimit = 8 * time.Second

// keepMirror keeps the mirror of the store up to date until the returned function is called, which makes a last copy. It needs no Temporal,
// and notices a new setting.
func keepMirror(ctx context.Context, copyStore func(context.Context) error, log *slog.Logger) (stop func()) {
	update := func(ctx context.Context) {
		if err := copyStore(ctx); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			log.Warn("the mirror of the store is not up to date", "error", err)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			update(ctx)
			select {
			case <-ctx.Done():
				return
			case <-time.After(mirrorInterval):
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		last, done := context.WithTimeout(context.WithoutCancel(ctx), lastCopyLimit)
		defer done()
		update(last)
	}
}
