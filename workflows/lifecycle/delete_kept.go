package lifecycle

import (
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// deleteKeptVolumes is the DeleteCluster for the volumes of a deleted cluster. The cluster that has its name now stays as it is.
func deleteKeptVolumes(ctx workflow.Context, ref cluster.Ref) (api.DeleteResult, error) {
	l, out := &runbook.Runbook{}, api.DeleteResult{Cluster: ref}
	steps := []runbook.Phase{{Name: "delete the kept volumes", Do: func(ctx workflow.Context) error {
		rec, err := runbook.Call(ctx, &l.Caller, l.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: ref.Name})
		if err != nil {
			return err
		}
		l.Spec = rec.Spec
		l.Phase(ctx, rec.Phase)
		deleted, err := runbook.Call(ctx, &l.Caller, l.Waiting("delete the kept volumes", l.Timing().Delete), runbook.A.Cloud.DeleteMade,
			kubeact.MadeInput{Ref: ref, Volumes: true, Kept: true})
		out.Resources, out.Kept = deleted.Deleted, deleted.Kept
		return err
	}}}
	if err := l.Begin(ctx, api.TypeDeleteCluster, cluster.Ref{Name: ref.Name}, "", steps); err != nil {
		return out, err
	}
	runbook.Watch(ctx, nil) // the end of a deletion would end the notices about the present cluster
	if err := l.Sequential(ctx, steps); err != nil {
		if ctx.Err() == nil {
			err = runbook.Fail(runbook.KindOf(err), "%s; remove the cause, and run: %s", runbook.MessageOf(err), remedy.DeleteVolumesOf(ref.Name, ref.UID))
		}
		l.Progress.Failure = runbook.FailureOf(err)
		l.Details(ctx)
		return out, err
	}
	out.Message = fmt.Sprintf("the deleted cluster %q (uid %s) has no more volumes that may be deleted; nothing else was changed", ref.Name, ref.UID)
	return out, nil
}

// formerVolumes are those that earlier deletions have kept. No deletion of this cluster deletes them.
func (d *deletion) formerVolumes() []cluster.ControllerResource {
	rec := d.record
	rec.Phase = cluster.PhaseDeleting // leaves its own out
	return slices.DeleteFunc(cluster.KeptResources(rec.Ref.Name, rec.KeptVolumes()), func(r cluster.ControllerResource) bool {
		return slices.ContainsFunc(d.result.Kept, func(own cluster.ControllerResource) bool { return own.ID == r.ID })
	})
}
