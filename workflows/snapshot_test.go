package workflows

import (
	"context"
	"strings"
	"testing"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	backupact "github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/backup"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A snapshot of a cluster that is being deleted is refused, and the schedule of a deleted cluster is
// deleted.
func TestSnapshotCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		phase     cluster.Phase
		scheduled bool
		want      fault.Kind
		says      string
		stored    int
	}{
		"asked":                     {cluster.PhaseReady, false, "", "is stored: etcd/one (2 KiB, from demo-cp-1)", 1},
		"scheduled":                 {cluster.PhaseReady, true, "", "is stored", 1},
		"after a failed creation":   {cluster.PhaseFailed, false, "", "is stored", 1},
		"asked of a deleted one":    {cluster.PhaseDeleted, false, fault.Conflict, "", 0},
		"schedule of a deleted one": {cluster.PhaseDeleted, true, "", "its schedules end", 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			provisionDemo(t, w, nil)
			w.change(func() { w.record.Phase = tc.phase })
			stored := 0
			env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
				env := newEnv(t, w, cluster.SnapshotID("demo"), func(env *testsuite.TestWorkflowEnvironment) {
					env.RegisterActivityWithOptions(func(_ context.Context, in backupact.StoreSnapshotInput) (wire.StoreSnapshotResult, error) {
						if stored++; in.Ref != w.record.Ref || in.At.IsZero() || in.Scheduled != tc.scheduled {
							t.Errorf("asked for %+v", in)
						}
						return wire.StoreSnapshotResult{Snapshot: wire.SnapshotResult{Key: "etcd/one", Bytes: 1025}, Node: "demo-cp-1"}, nil
					}, activity.RegisterOptions{Name: "StoreSnapshot"})
				})
				env.ExecuteWorkflow(backup.SnapshotCluster, api.SnapshotClusterInput{Cluster: "demo", Scheduled: tc.scheduled})
				return env
			})
			out, err := came[api.SnapshotClusterResult](t, env)
			if runbook.KindOf(err) != tc.want || !strings.Contains(out.Message, tc.says) || stored != tc.stored {
				t.Errorf("%v, %+v, stored %d times", err, out, stored)
			}
		})
	}
}
