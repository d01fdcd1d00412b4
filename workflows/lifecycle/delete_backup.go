package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const stepLastBackup = "take a last backup"

// opensLater reports whether the deletion begins only after the last backup, whose copy of the record has to be that of a living cluster.
func (d *deletion) opensLater(ctx workflow.Context) bool {
	return !d.rollsBack && runbook.Since(ctx, runbook.Release3)
}

// lastBackup is not for a deletion that is continued, which has passed this step, nor for backups that end with their cluster.
func (d *deletion) lastBackup(ctx workflow.Context) (err error) {
	if d.record.Phase == cluster.PhaseDeleting || d.Spec.Backup.Grace() == 0 {
		return nil
	}
	last := runbook.LastBackup{SkipFailed: d.skipsFailedBackup, Skip: remedy.DeleteWithoutBackup(d.Ref().Name, d.made.volumes, d.resetsImported)}
	if d.result.Backup, d.result.NoBackup, err = last.Take(ctx, d.Runbook); err != nil {
		d.Phase(ctx, d.record.Phase)
	}
	return err
}
