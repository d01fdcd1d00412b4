// Package backup backs up etcd. A schedule of each cluster starts it.
package backup

import (
	"cmp"
	"fmt"
	"strings"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// maxAttempts limits the attempts of an activity, so that a person who waits soon knows that no control
// plane answers. The schedule tries again.
const maxAttempts = 5

// BackupCluster stores a backup of etcd and reads it again to prove that it is complete. Then it deletes those that
// it replaces. It changes nothing in the cluster and takes no lock, so it also works while an upgrade is blocked.
func BackupCluster(ctx workflow.Context, in api.BackupInput) (api.BackupResult, error) {
	var out api.BackupResult
	switch {
	case in.Problem != "":
		return out, runbook.Fail(fault.Invalid, "the input of %s is not valid: %s", api.TypeBackupCluster, in.Problem)
	case in.Cluster == "":
		return out, runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	}
	// A schedule sets them at the start, where they cost no action.
	if !workflow.GetTypedSearchAttributes(ctx).ContainsKey(api.AttrKind) {
		_ = workflow.UpsertTypedSearchAttributes(ctx, Attributes(in.Cluster)...)
	}
	b := &job{in: in}
	rec, err := runbook.Call(ctx, &b.Caller, b.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: in.Cluster})
	switch {
	case runbook.KindOf(err) == fault.NotFound:
		return out, runbook.Fail(fault.NotFound, "there is no cluster %q", in.Cluster)
	case err != nil:
		b.tell(ctx, out, err)
		return out, err
	case rec.Phase != cluster.PhaseDeleting && rec.Phase.Managed():
	case !in.Scheduled:
		return out, runbook.Fail(fault.Conflict, "cluster %q is %s", in.Cluster, rec.Phase)
	default:
		// The schedule was renewed while the cluster was deleted.
		out.Cluster, out.Skipped = rec.Ref, "the cluster is "+string(rec.Phase)
		out.Message = out.Skipped + "; its schedules end"
		return out, runbook.Do(ctx, &b.Caller, b.Short("end the schedules of the cluster"), runbook.A.Sweeps.DeleteSweep,
			sweep.EnsureSweepInput{Ref: rec.Ref})
	}
	out.Cluster = rec.Ref
	err = b.run(ctx, &out)
	b.tell(ctx, out, err)
	return out, err
}

// Attributes are the search attributes of a cluster's backups.
func Attributes(name string) []temporal.SearchAttributeUpdate {
	return []temporal.SearchAttributeUpdate{api.AttrCluster.ValueSet(name), api.AttrKind.ValueSet("snapshot")}
}

// job is a running BackupCluster.
type job struct {
	runbook.Caller
	in api.BackupInput
}

// run takes a backup, from another control plane if one is damaged, and deletes expired ones.
func (b *job) run(ctx workflow.Context, out *api.BackupResult) error {
	take := backup.TakeBackupInput{Ref: out.Cluster, At: workflow.GetInfo(ctx).WorkflowStartTime, Scheduled: b.in.Scheduled}
	for {
		taken, err := runbook.Call(ctx, &b.Caller, b.limited("take a backup"), runbook.A.Backups.TakeBackup, take)
		if err != nil {
			return err
		}
		if taken.Skipped != "" {
			out.Skipped, out.Message = taken.Skipped, "nothing was stored: "+taken.Skipped
			return nil
		}
		checked, err := runbook.Call(ctx, &b.Caller, b.limited("verify the backup"), runbook.A.Backups.CheckBackup,
			backup.CheckBackupInput{Ref: out.Cluster, Key: taken.Backup.Key})
		if err != nil {
			_, _ = b.prune(ctx, *out) // those that cannot be read must not pile up; the first error counts
			return err
		}
		out.Backup, out.NotStarted, out.Node, out.Leaderless = checked.Backup, checked.NotStarted, taken.Node, taken.Leaderless
		out.Snapshot = wire.SnapshotResult{Key: out.Backup.Key, SHA256: out.Backup.SHA256, Bytes: out.Backup.Bytes}
		if out.Backup.Proven() {
			break
		}
		if !take.RetryWithout(taken.Node) {
			return runbook.Fail(fault.Invalid, "the backup %s is damaged: %s", out.Backup.Key, out.Backup.Proof.Damage)
		}
	}
	pruned, err := b.prune(ctx, *out)
	if err != nil {
		return err
	}
	out.Removed, out.Message = pruned.Removed, b.message(*out)
	if len(pruned.Unread) > 0 {
		out.Message += "; backups in a previous store do not expire: " + strings.Join(pruned.Unread, "; ")
	}
	return nil
}

func (b *job) prune(ctx workflow.Context, out api.BackupResult) (backup.PruneBackupsResult, error) {
	return runbook.Call(ctx, &b.Caller, b.limited("delete expired backups"), runbook.A.Backups.PruneBackups, backup.PruneBackupsInput{Ref: out.Cluster})
}

func (b *job) limited(summary string) workflow.ActivityOptions {
	opts := b.Waiting(summary, runbook.TransferLimit)
	opts.RetryPolicy.MaximumAttempts = maxAttempts
	return opts
}

func (b *job) message(out api.BackupResult) string {
	from := ""
	if out.Node != "" {
		from = ", from " + out.Node
	}
	if out.Leaderless {
		from += "; its etcd has no leader, so recent changes may be missing"
	}
	if out.Backup.Corrupt() {
		from += "; its etcd has a CORRUPT alarm, so it does not replace an older backup"
	}
	if out.NotStarted != "" {
		from += "; the restore test was not run: " + out.NotStarted
	}
	if why := refused(out); why != "" {
		from += "; but it failed its restore test: " + why
	}
	return fmt.Sprintf("a backup of cluster %q is stored and verified: %s (%d objects, %d KiB%s)", b.in.Cluster, out.Backup.Key,
		out.Backup.Proof.Keys, (out.Backup.Bytes+1023)>>10, from)
}

// ExpireBackups deletes the backups of clusters that were deleted long enough ago, and forgets their volumes that are gone.
func ExpireBackups(ctx workflow.Context, in backup.ExpireBackupsInput) (backup.ExpireBackupsResult, error) {
	b := &job{}
	out, err := runbook.Call(ctx, &b.Caller, b.limited("delete backups of deleted clusters"), runbook.A.Backups.ExpireBackups, in)
	if runbook.Since(ctx, runbook.Release3) && ctx.Err() == nil {
		err = cmp.Or(err, runbook.Do(ctx, &b.Caller, b.limited("look for their volumes"), runbook.A.Sweeps.ForgetGoneVolumes, sweep.ForgetGoneVolumesInput{}))
	}
	return out, err
}
