package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// BackUp stores and verifies a backup, and returns its key. Failed attempts are repeated for about as long as patience. Errors: Invalid if
// it is damaged, also when other control planes give it.
func (d *Caller) BackUp(ctx workflow.Context, in backup.TakeBackupInput, patience time.Duration) (string, error) {
	for {
		taken, err := Call(ctx, d, d.Transferring("take a backup", patience), A.Backups.TakeBackup, in)
		if err != nil {
			return "", err
		}
		checked, err := Call(ctx, d, d.Transferring("verify the backup", patience), A.Backups.CheckBackup,
			backup.CheckBackupInput{Ref: in.Ref, Key: taken.Backup.Key})
		if err != nil || !checked.Backup.Damaged() {
			return taken.Backup.Key, err
		}
		if !in.RetryWithout(taken.Node) {
			return taken.Backup.Key, Fail(fault.Invalid, "the backup is damaged: %s", checked.Backup.Proof.Damage)
		}
	}
}

// LastBackup is the backup before a deletion or a restore destroys the objects of a cluster.
type LastBackup struct {
	// BeforeRestore says that a restore follows, which has just watched the control planes.
	BeforeRestore bool
	// SkipFailed is the consent to go on after a failure, and Skip the command that gives it.
	SkipFailed bool
	Skip       remedy.Remedy
	// Successors is that of backup.TakeBackupInput.
	Successors []cluster.NodeAddress
}

// Take backs the cluster up if it answers. It returns the key of the backup, or else why there is none.
func (b LastBackup) Take(ctx workflow.Context, l *Runbook) (key, missing string, err error) {
	d := &Caller{CloudContext: l.CloudContext} // a refused credential is a failure like others
	answers, err := Call(ctx, d, d.Short("ask the control planes"), A.Kube.ProbeCluster,
		kubeact.ProbeClusterInput{Ref: l.Ref(), Etcd: true, RetrySilent: !b.BeforeRestore})
	if err == nil && !answers {
		return "", "the cluster did not answer", nil
	}
	if err == nil {
		key, err = d.BackUp(ctx, backup.TakeBackupInput{Ref: l.Ref(), At: workflow.Now(ctx), BeforeRestore: b.BeforeRestore, Successors: b.Successors}, 0)
	}
	switch {
	case err == nil || ctx.Err() != nil:
		return key, "", ctx.Err()
	case b.SkipFailed:
		return "", "it failed: " + MessageOf(err), nil
	}
	return "", "", Fail(KindOf(err), "nothing was deleted, because the backup failed: %s. Remove the cause and repeat the command; "+
		"or accept the loss of all changes since the previous backup, with: %s", MessageOf(err), b.Skip)
}
