//go:build systems

package matrix

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
)

// TestKillMatrixTemporalServer kills the Temporal server four times while a cluster is
// provisioned and deleted, and starts it again on the same database.
func TestKillMatrixTemporalServer(t *testing.T) {
	t.Parallel()
	var (
		mu       sync.Mutex
		outages  []string
		failures error
		wait     sync.WaitGroup
		// down is held until the restart has returned. The server may hand out tasks before that, and these wait for their outage.
		down sync.Mutex
	)
	at := []string{"EnsureResource load-balancer", "EnsureMachine", "BootstrapEtcd", "DeleteMachines"}
	h := harness.Start(t, harness.Options{SharedAPIServers: true, Hook: func(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
		mu.Lock()
		defer mu.Unlock()
		if name := harness.Row(task); m == temporalproxy.BeforeEffect && slices.Contains(at, name) && !slices.Contains(outages, name) {
			outages = append(outages, name)
			down.Lock()
			wait.Go(func() {
				err := h.KillTemporal()
				if err == nil {
					err = h.StartTemporalFrontend(t.Context())
				}
				down.Unlock()
				mu.Lock()
				defer mu.Unlock()
				failures = errors.Join(failures, err)
			})
		}
		return false // the worker is not killed
	}})
	h.MustProvision(t)
	h.MustDelete(t)
	wait.Wait()
	mu.Lock()
	defer mu.Unlock()
	if failures != nil {
		t.Errorf("the server did not come back: %v", failures)
	}
	if len(outages) != len(at) {
		t.Errorf("the server was killed at %v, want %v", outages, at)
	}
	t.Logf("the Temporal server was killed at %v", outages)
}
