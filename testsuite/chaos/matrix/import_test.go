//go:build systems

package matrix

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/workflows/api"
)

// importRows must fire in TestKillMatrixImport. An export runs no activity.
var importRows = map[string][]string{
	"release": {"StopWorkflows", "ReleaseRecord", "DeleteSweep", "CopyReleasedRecord", "FinishRelease"},
	"import":  {"OpenImport", "CheckImport", "ClaimImported", "DiscardImport", "TakeBackup", "CheckBackup", "FinishImport"},
}

// TestKillMatrixImport kills the worker at every activity with which a cluster on a pool is released and imported again, at each of three
// moments. The first import is cancelled when its machines are claimed. No machine may reboot.
func TestKillMatrixImport(t *testing.T) {
	t.Parallel()
	id := cluster.LifecycleID(harness.Cluster)
	p := newStagedPlan("", importRows)
	var cancels atomic.Bool
	hook := func(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
		if task.Activity == "TakeBackup" && m == temporalproxy.BeforeEffect && cancels.CompareAndSwap(true, false) {
			if err := h.Temporal.CancelWorkflow(context.WithoutCancel(t.Context()), id, ""); err != nil {
				t.Errorf("cancel the import: %v", err)
			}
		}
		return p.hook(h, task, m)
	}
	h := harness.Start(t, harness.Options{Hook: hook, SharedAPIServers: true, Settings: map[string]string{"ICHOR_NODE_INTERVAL": "1h"}})
	h.UsePool(t)
	h.Finish(t, id, api.TypeProvisionCluster, api.ProvisionInput{Cluster: h.Spec}, nil)
	h.MustHaveMembers(t, 5)
	for _, moment := range moments() {
		p.begin(moment, nil)
		p.rounds(t, h, func() {
			exported, described := t.TempDir(), t.TempDir()
			login := "--talosconfig=" + filepath.Join(exported, "talosconfig")
			p.enter("release")
			ichor(t, h, "export", harness.Cluster, "--out", exported, "--unmanage", "--yes")
			h.MustBeReleased(t, 5)
			ichor(t, h, "delete", harness.Cluster, "--forget", "--yes")

			p.enter("import")
			ichor(t, h, "import", harness.Cluster, login, "--out", described)
			record := []string{"import", "-f", filepath.Join(described, "cluster.yaml"), login}
			cancels.Store(true)
			if r, err := h.Ichor(t.Context(), record...); err != nil || r.Code == 0 || cancels.Load() {
				t.Fatalf("want an import that is cancelled: %v %s\n%s", err, r, h.Explain(t.Context()))
			}
			h.MustBeReleased(t, 5)
			ichor(t, h, record...)
			h.MustHaveMembers(t, 5)
		})
	}
}
