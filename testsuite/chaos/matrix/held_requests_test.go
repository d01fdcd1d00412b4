//go:build systems

package matrix

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// TestKillMatrixHeldRequests kills the worker while the cloud holds its request: before the
// request takes effect, which it does afterwards, or between the effect and the answer.
func TestKillMatrixHeldRequests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, effect string
		then         harness.HoldAction
	}{
		{"before a late effect", faults.HoldBefore, harness.Release},
		{"between effect and answer", faults.HoldAfter, harness.Drop},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := harness.Start(t, harness.Options{SharedAPIServers: true})
			for _, route := range slices.Sorted(maps.Keys(current.held)) {
				if err := h.AddFaults(t.Context(), faults.Fault{Route: route, Effect: c.effect, Nth: current.held[route], Count: 1}); err != nil {
					t.Fatal(err)
				}
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			done := make(chan error, 1)
			go func() { done <- h.KillAtHolds(ctx, c.then) }()
			h.MustProvision(t)
			h.MustDelete(t)
			cancel()
			if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
				t.Errorf("killing at held requests: %v", err)
			}
			if err := h.CheckFaultsFired(t.Context()); err != nil {
				t.Error(err)
			}
			// Two requests of one activity may be held at once and share a kill.
			t.Logf("%s: %d requests, %d workers killed", c.name, len(current.held), h.Kills())
		})
	}
}
