package repair

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The old control planes are checked for local volumes twice. Before anything changes, Kubernetes may not answer, and only user volumes are
// known then. The restored objects tell the others, while a cloud still keeps the machines.

// checkVolumes fails if old control planes have local volumes that the input does not give up. A recovery deletes no machine.
func checkVolumes(ctx workflow.Context, s *restoration, restored bool) error {
	if s.in.OnlyIfGone || !runbook.Since(ctx, runbook.Release3) {
		return nil
	}
	again := remedy.RestoreFrom(s.in.Cluster, s.in.Snapshot.Key)
	switch {
	case s.in.SkipFailedBackup:
		again = remedy.RestoreWithoutBackup(s.in.Cluster, s.in.Snapshot.Key, s.in.UnreachableIsLost)
	case s.in.UnreachableIsLost:
		again = remedy.ConfirmLoss(s.in.Cluster, s.in.Snapshot.Key)
	}
	return runbook.Do(ctx, &s.Caller, s.Waiting("check for local volumes", s.Timing().Bootstrap), runbook.A.Talos.CheckOldVolumes, talosact.OldVolumesInput{
		Ref: s.Ref(), Nodes: s.old, Lose: s.in.Lose, Command: s.in.WithFile(again), Restored: restored,
	})
}

// withVolumeCheck returns a step that finds the old control planes and changes nothing, followed by the first check.
func withVolumeCheck(s *restoration, prove func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		if err := prove(ctx); err != nil {
			return err
		}
		return checkVolumes(ctx, s, false)
	}
}

// deleteChecked deletes the old machines after the second check.
func deleteChecked(ctx workflow.Context, s *restoration) error {
	if err := checkVolumes(ctx, s, true); err != nil {
		return err
	}
	return s.deleteOld(ctx)
}
