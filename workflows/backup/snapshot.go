package backup

import (
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// SnapshotCluster stores a snapshot of etcd for RestoreCluster; stored schedules start it until they are renewed. It changes
// nothing in the cluster and takes no lock, so it also works while an upgrade is blocked.
func SnapshotCluster(ctx workflow.Context, in api.SnapshotClusterInput) (api.SnapshotClusterResult, error) {
	var out api.SnapshotClusterResult
	switch {
	case in.Problem != "":
		return out, runbook.Fail(fault.Invalid, "the input of %s is not valid: %s", api.TypeSnapshotCluster, in.Problem)
	case in.Cluster == "":
		return out, runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	}
	_ = workflow.UpsertTypedSearchAttributes(ctx, api.AttrCluster.ValueSet(in.Cluster), api.AttrKind.ValueSet("snapshot"))
	d := &runbook.Caller{}
	rec, err := runbook.Call(ctx, d, d.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: in.Cluster})
	if runbook.KindOf(err) == fault.NotFound {
		return out, runbook.Fail(fault.NotFound, "there is no cluster %q", in.Cluster)
	}
	if err != nil {
		return out, err
	}
	out.Cluster = rec.Ref
	if rec.Phase == cluster.PhaseDeleting || !rec.Phase.Managed() {
		if !in.Scheduled {
			return out, runbook.Fail(fault.Conflict, "cluster %q is %s", in.Cluster, rec.Phase)
		}
		// The schedule was renewed while the cluster was deleted.
		out.Skipped = "the cluster is " + string(rec.Phase)
		out.Message = out.Skipped + "; its schedules end"
		return out, runbook.Do(ctx, d, d.Short("end the schedules of the cluster"), runbook.A.Sweeps.DeleteSweep, sweep.EnsureSweepInput{Ref: rec.Ref})
	}
	opts := d.Waiting("snapshot of etcd", d.Timing().Image)
	opts.RetryPolicy.MaximumAttempts = maxAttempts
	out.StoreSnapshotResult, err = runbook.Call(ctx, d, opts, runbook.A.Snapshots.StoreSnapshot,
		backup.StoreSnapshotInput{Ref: rec.Ref, At: workflow.GetInfo(ctx).WorkflowStartTime, Scheduled: in.Scheduled})
	if err != nil {
		return out, err
	}
	from := ""
	if out.Node != "" {
		from = ", from " + out.Node
	}
	if out.Leaderless {
		from += "; its etcd has no leader, so recent changes may be missing"
	}
	out.Message = fmt.Sprintf("a snapshot of etcd of cluster %q is stored: %s (%d KiB%s)", in.Cluster, out.Snapshot.Key, (out.Snapshot.Bytes+1023)>>10, from)
	if out.Skipped != "" {
		out.Message = "nothing was stored: " + out.Skipped
	}
	return out, nil
}
