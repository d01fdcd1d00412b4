package lifecycle

import (
	"cmp"
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The steps of DeleteCluster for what the controllers in the cluster have made.
const (
	stepListMade   = "list load balancers and volumes"
	stepDeleteMade = "delete load balancers and volumes"
)

// controllerCleanup is the state of these steps.
type controllerCleanup struct {
	// volumes says that volumes are deleted, too.
	volumes bool
	listed  kubeact.ListMadeResult
	// ended says that stepDeleteMade has ended, and failed how.
	ended  bool
	failed error
}

// listControllerResources runs before the first deletion, while the Kubernetes API may answer and the cloud shows the nodes.
func (d *deletion) listControllerResources(ctx workflow.Context) (err error) {
	d.made.listed, err = runbook.Call(ctx, &d.Caller, d.Waiting(stepListMade, d.Timing().Delete), runbook.A.Kube.ListMade,
		kubeact.MadeInput{Ref: d.Ref(), Volumes: d.made.volumes})
	l := d.made.listed
	d.result.OmittedObjects = l.Omitted
	if l.Unlisted != "" {
		d.result.StoredList = &api.StoredList{Reason: l.Unlisted, ListedAt: l.ListedAt}
	}
	return err
}

// deleteControllerResources is the step beside those for the machines and the network.
func (d *deletion) deleteControllerResources(ctx workflow.Context) (err error) {
	defer func() { d.made.ended, d.made.failed = true, err }()
	if err := workflow.Await(ctx, func() bool { return d.cleared || d.stuck != nil }); err != nil || d.stuck != nil {
		return cmp.Or(err, d.stuck)
	}
	if err := d.removeControllerResources(ctx); err != nil {
		return err
	}
	for _, r := range d.result.Kept {
		if r.Kind != cluster.ResourceKindVolume { // it may keep the network in use
			d.Note(ctx, "%s stays: %s", r, r.Stays)
		}
	}
	return nil
}

func (d *deletion) removeControllerResources(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &d.Caller, d.Waiting(stepDeleteMade, d.Timing().Delete), runbook.A.Cloud.DeleteMade,
		kubeact.MadeInput{Ref: d.Ref(), Volumes: d.made.volumes})
	d.result.Resources, d.result.Kept = d.result.Resources+out.Deleted, out.Kept
	return err
}

// awaitBalancersGone waits until the load balancers are gone that keep the network in use.
func (d *deletion) awaitBalancersGone(ctx workflow.Context) error {
	if d.made.listed.Balancers == 0 {
		return nil
	}
	d.SetDetail(ctx, stepResources, "waits for the load balancers to be deleted")
	if err := workflow.Await(ctx, func() bool { return d.made.ended }); err != nil {
		return err
	}
	d.SetDetail(ctx, stepResources, "")
	return d.made.failed
}

// proveControllerResourcesGone lists once more if the cluster had any such object or resource: the cloud may show a new load balancer late, and a
// volume as attached after the end of its machine.
func (d *deletion) proveControllerResourcesGone(ctx workflow.Context) error {
	if d.made.listed.ListedAt.IsZero() && d.made.listed.Balancers == 0 {
		return nil
	}
	return d.removeControllerResources(ctx)
}

// deleteVolumesLater is the only step for a cluster that is deleted already.
func (d *deletion) deleteVolumesLater(ctx workflow.Context) error {
	if err := d.OpenAccount(ctx, d.Spec.Cloud); err != nil {
		return err
	}
	if err := d.removeControllerResources(ctx); err != nil {
		return err
	}
	d.result.OmittedObjects = d.record.ControllerObjects.Omitted
	d.result.Message = fmt.Sprintf("cluster %q is already deleted; the account has no more of its volumes that may be deleted", d.Ref().Name)
	return nil
}
