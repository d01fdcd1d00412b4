//go:build systems

package matrix

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// rollbackRows are the activities of a rollback: those that delete, and those that prove
// that no resource is left.
var rollbackRows = []string{"ListMade", "DeleteMachines", "DeleteMade", "DeleteResources", "WaitDeleted", "ReleaseImage", "ForgetCluster"}

// TestKillMatrixRollback provisions with a quota of one machine too few. The worker is
// killed at each activity of the rollback, at each moment, and no resource is left.
func TestKillMatrixRollback(t *testing.T) {
	t.Parallel()
	p := &plan{}
	h := harness.Start(t, harness.Options{Hook: p.hook, SharedAPIServers: true})
	if err := h.LimitMachines(t.Context()); err != nil {
		t.Fatal(err)
	}
	// A cluster whose API serves before the failure would be kept.
	defect := map[string]any{"name": "-cp-", "count": -1, "faults": map[string]any{"neverBoots": true}}
	if err := h.Cloud(t.Context(), http.MethodPost, "_devcloud/guests/defects", defect, nil); err != nil {
		t.Fatal(err)
	}
	for i, moment := range temporalproxy.Moments() {
		if i > 0 {
			h.Republish(t)
		}
		p.begin(moment, rollbackRows)
		refused(t, h)
		for _, name := range rollbackRows {
			if !p.hasFired(name) {
				t.Errorf("the row %q did not fire %s", name, moment)
			}
		}
		t.Logf("rolled back, killed %s at %v", moment, p.fired)
	}
}

// refused provisions a cluster that exceeds the quota, and requires that no resource is left.
func refused(t *testing.T, h *harness.Harness) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	started := time.Now()
	_, err := h.Provision(ctx)
	if err == nil || !strings.Contains(err.Error(), "Quota") {
		t.Fatalf("provision: %v, want a failure for quota\n%s", err, h.Explain(t.Context()))
	}
	if left := errors.Join(h.CheckEmpty(t.Context()), h.CheckNoWorkflows(t.Context())); left != nil {
		promise.Of(left).Fatalf(t, "after the failure %v: %v\n%s", err, left, h.Explain(t.Context()))
	}
	t.Logf("failed and undone in %s, %d kills so far: %v", time.Since(started).Round(100*time.Millisecond), h.Kills(), err)
}
