package workflows

import (
	"reflect"

	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/apply"
	"github.com/ichor-project/ichor/workflows/backup"
	"github.com/ichor-project/ichor/workflows/drift"
	"github.com/ichor-project/ichor/workflows/image"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/nodegroup"
	"github.com/ichor-project/ichor/workflows/notice"
	"github.com/ichor-project/ichor/workflows/repair"
	"github.com/ichor-project/ichor/workflows/rotate"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/source"
	"github.com/ichor-project/ichor/workflows/sweep"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// Registry is the part of a worker that takes registrations.
type Registry interface {
	worker.WorkflowRegistry
	worker.ActivityRegistry
}

// Register registers every workflow under its public name, with the signals that it takes, and every activity. A
// name that is used twice panics.
func Register(r Registry, a runbook.Activities) {
	register := func(name string, run any) { r.RegisterWorkflowWithOptions(run, workflow.RegisterOptions{Name: name}) }
	register(api.TypeProvisionCluster, runbook.Receiving(runbook.Announcing(lifecycle.ProvisionCluster), runbook.Signals...))
	register(api.TypeDeleteCluster, runbook.Receiving(runbook.Announcing(lifecycle.DeleteCluster), runbook.Signals...))
	register(api.TypeReleaseCluster, runbook.Receiving(runbook.Announcing(lifecycle.ReleaseCluster), runbook.Signals...))
	register(api.TypeImportCluster, runbook.Receiving(runbook.Announcing(lifecycle.ImportCluster), runbook.Signals...))
	register(api.TypeRecoverCluster, runbook.Receiving(runbook.Announcing(lifecycle.RecoverCluster), runbook.Signals...))
	register(api.TypeScaleNodeGroup, runbook.ReceivingGroup(runbook.AnnouncingGroup(nodegroup.ScaleNodeGroup), nodegroup.Signals...))
	register(api.TypeMonitorNodes, runbook.Receiving(nodegroup.MonitorNodes))
	register(api.TypeHoldImage, runbook.Receiving(image.HoldImage, api.SignalResume))
	register(api.TypeSweepOrphans, runbook.Receiving(sweep.SweepOrphans))
	register(api.TypeCheckAccount, runbook.Receiving(lifecycle.CheckAccount))
	register(api.TypeApplyCluster, runbook.Receiving(runbook.Announcing(apply.ApplyCluster), upgrade.Signals...))
	register(api.TypePlanCluster, runbook.Receiving(apply.PlanCluster, runbook.Signals...))
	register(api.TypeCheckDrift, runbook.Receiving(drift.CheckDrift))
	register(api.TypeRollingUpgrade, runbook.Receiving(runbook.Announcing(apply.RollingUpgrade), upgrade.Signals...))
	register(api.TypeUpgradeNode, runbook.Receiving(upgrade.UpgradeNode, api.SignalResume))
	register(api.TypeRollbackNode, runbook.Receiving(runbook.Announcing(repair.RollbackNode), api.SignalResume, api.SignalReport, api.SignalNode))
	register(api.TypeReplaceNode, runbook.Receiving(runbook.Announcing(repair.ReplaceNode), runbook.Signals...))
	register(api.TypeRepairNodes, runbook.Receiving(runbook.Announcing(repair.RepairNodes)))
	register(api.TypeSnapshotCluster, runbook.Receiving(backup.SnapshotCluster))
	register(api.TypeBackupCluster, runbook.Receiving(runbook.Announcing(backup.BackupCluster)))
	register(api.TypeExpireBackups, runbook.Receiving(backup.ExpireBackups))
	register(api.TypeRestoreCluster, runbook.Receiving(runbook.Announcing(repair.RestoreCluster), runbook.Signals...))
	register(api.TypeRotateSecrets, runbook.Receiving(runbook.Announcing(rotate.RotateSecrets), rotate.Signals...))
	register(api.TypeFollowSource, runbook.Receiving(source.FollowSource))
	register(api.TypeSendNotices, runbook.Receiving(notice.SendNotices, api.SignalNotices))
	for _, instance := range reflect.ValueOf(a).Fields() {
		r.RegisterActivity(instance.Interface())
	}
}
