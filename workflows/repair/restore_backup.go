package repair

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// saveEtcd backs up what the old control planes still have. After an earlier run has restored etcd, their addresses may be those of new ones.
func (s *restoration) saveEtcd(ctx workflow.Context) error {
	if !runbook.Since(ctx, runbook.Release3) || s.Spec.HasDatabase() || s.in.OnlyIfGone || s.record.BootstrapsSuccessor() {
		return nil
	}
	skip := s.in.WithFile(remedy.RestoreWithoutBackup(s.in.Cluster, s.in.Snapshot.Key, s.in.UnreachableIsLost))
	key, missing, err := runbook.LastBackup{BeforeRestore: true, SkipFailed: s.in.SkipFailedBackup, Skip: skip}.Take(ctx, s.Runbook)
	if s.undo = ". The data of the old etcd is in the backup " + key; key == "" {
		s.undo = ". There is no backup of the old etcd, because " + missing
	}
	return err
}

// saveAgain keeps "latest" from meaning the objects that were replaced. The cluster is back by then, so a failure is only noted.
func (s *restoration) saveAgain(ctx workflow.Context) error {
	if _, err := s.backUp(ctx, workflow.Now(ctx)); err != nil && ctx.Err() == nil {
		s.undo += fmt.Sprintf(". The latest backup is from before the restore (%s); run: %s", runbook.MessageOf(err), remedy.Backup(s.in.Cluster))
	}
	return ctx.Err()
}

// backUp takes the backup that is requested at a time.
func (s *restoration) backUp(ctx workflow.Context, at time.Time) (string, error) {
	return s.BackUp(ctx, backup.TakeBackupInput{Ref: s.Ref(), At: at}, reapplyWithin)
}
