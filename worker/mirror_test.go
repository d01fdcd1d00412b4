package worker

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
)

func TestAWorkerThatStopsUpdatesTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, terminate := context.WithCancel(t.Context())
		stored, mirrored := "first", ""
		stop := keepMirror(ctx, func(ctx context.Context) error {
			if ctx.Err() == nil {
				mirrored = stored
			}
			return ctx.Err()
		}, slog.New(slog.DiscardHandler))
		terminate()
		synctest.Wait()
		stored = "last" // by an activity that was given time to finish
		stop()
		if mirrored != stored {
			t.Errorf("the mirror has %q, want %q", mirrored, stored)
		}
	})
}
