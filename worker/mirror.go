package worker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/secrets/store"
)

// mirrorInterval is the time between two copies of the store to its mirror, and so about what is lost with the machine.
const mirrorInterval = time.Minute

// keepMirror keeps the mirror of the store up to date until the returned function is called. It needs no Temporal, and notices a new setting.
func keepMirror(ctx context.Context, st *store.Store, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			if err := st.Mirror().Sync(ctx); err != nil && ctx.Err() == nil {
				log.Warn("the mirror of the store is not up to date", "error", err)
			}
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
	}
}
