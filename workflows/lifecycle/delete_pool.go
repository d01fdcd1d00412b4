package lifecycle

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// checkResets refuses a deletion before it begins, if it would destroy a volume without a consent. One that has begun waits for such machines.
func (d *deletion) checkResets(ctx workflow.Context) error {
	if !catalog.Of(d.Spec.Cloud).Resets || d.record.Phase == cluster.PhaseDeleting || d.rollsBack {
		return nil
	}
	found, err := runbook.Call(ctx, &d.Caller, d.Short("check what the resets destroy"), runbook.A.Kube.FindLocalVolumes,
		kubeact.FindLocalVolumesInput{Ref: d.Ref(), Resets: cloud.ResetQuery{Deletion: true}})
	if err != nil || len(found.Refusals) == 0 {
		return err
	}
	text := "nothing was deleted"
	for _, r := range found.Refusals {
		text += "\n" + r.Field + " " + r.Reason
	}
	return runbook.Fail(fault.Unsafe, "%s", text)
}

// returnWorkers ends the groups of worker nodes on a pool, and waits until their machines are free. The control planes stay until then:
// after each boot, a worker node needs one for the certificate of its machine API, without which it cannot be reset.
func (d *deletion) returnWorkers(ctx workflow.Context, groups []string) error {
	if err := d.endEach(ctx, groups); err != nil {
		return err
	}
	left, err := runbook.ListMachines(ctx, d.Runbook) // of groups that do not run
	if err != nil {
		return err
	}
	left = slices.DeleteFunc(left, func(m cloud.Machine) bool { return m.Role != cluster.RoleWorker })
	if err := d.DeleteMachines(ctx, d.Disruption(plan.ForDeletion), left, true); err != nil {
		return err
	}
	d.result.Machines += len(left)
	_, err = waitDeleted(ctx, d.Runbook, "reset the worker nodes", cloudact.ListOwnedInput{Cloud: d.Spec.Cloud, Owner: d.Owner(), OnlyReturns: true})
	return err
}

// waitDeleted repeats WaitDeleted while machines of a pool are not reset, since that needs the keys of their cluster.
func waitDeleted(ctx workflow.Context, l *runbook.Runbook, summary string, in cloudact.ListOwnedInput) (activities.ListOwnedResult, error) {
	for {
		out, err := runbook.Call(ctx, &l.Caller, l.Waiting(summary, l.Timing().Delete), runbook.A.Cloud.WaitDeleted, in)
		if err != nil || len(out.NotReset) == 0 {
			return out, err
		}
	}
}
