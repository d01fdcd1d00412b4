package backup

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// tell publishes that two backups in a row have failed by schedule, or that no etcd starts from the last one, and that this is
// over. Who makes one by command sees how it ends.
func (b *job) tell(ctx workflow.Context, out api.BackupResult, err error) {
	failedBefore := workflow.GetLastError(ctx) != nil // the schedule knows it
	u := plan.NoticesUpdate{Cluster: b.in.Cluster, Subject: api.SubjectBackups}
	switch why := refused(out); {
	case ctx.Err() != nil, !b.in.Scheduled && err != nil, err != nil && !failedBefore:
		return
	case err == nil && why != "":
		u.Notices = []cluster.Notice{{
			ID: api.NoticeBackupsRefused, Type: cluster.NoticeBackup, What: "the latest backup failed its restore test: " + why,
			Impact: "The backup is readable, but a restore may fail.",
			Do:     "update the workers, or the etcd program that they use, then: " + remedy.Backup(b.in.Cluster),
		}}
	case err == nil && (out.Skipped != "" || out.Leaderless || out.Backup.Corrupt()):
		return // it is not the backup that is missing
	case err != nil:
		u.Keeps = api.NoticeBackupsRefused
		u.Notices = []cluster.Notice{{
			ID: api.NoticeNoBackups, Type: cluster.NoticeBackup, What: "the last two backups have failed: " + runbook.MessageOf(err),
			Impact: api.BackupsMissed,
			Do:     "run a backup to see the cause: " + remedy.Backup(b.in.Cluster),
		}}
	default:
		u.Outcome = out.Message
	}
	runbook.Announce(ctx, u)
}

// refused is why no etcd could be started from a backup, or empty.
func refused(out api.BackupResult) string {
	if out.Backup.Proof == nil {
		return ""
	}
	return out.Backup.Proof.Refused
}
