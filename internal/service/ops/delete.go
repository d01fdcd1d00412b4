package ops

import (
	"cmp"
	"context"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// DeleteRequest deletes a cluster.
type DeleteRequest struct {
	ClusterRequest
	DeleteVolumes bool `json:"deleteVolumes,omitempty"`
	ResetImported bool `json:"resetImported,omitempty"`
	// VolumesOf is the uid of a deleted cluster with this name. Only the volumes that it has kept are deleted.
	VolumesOf string `json:"volumesOf,omitempty"`
	// SkipFailedBackup goes on if the last backup fails.
	SkipFailedBackup bool `json:"skipFailedBackup,omitempty"`
	// WasGone says that the uid that was seen, if any, is that of a deleted cluster. The request is then also for one that is being created.
	WasGone bool `json:"wasGone,omitempty"`
	// Stopped says that the run of a Deletion with Stopping has ended. No other one is canceled.
	Stopped bool `json:"stopped,omitempty"`
}

func (r *DeleteRequest) subject() Subject {
	s := ofCluster(&r.ClusterRequest, partIf("with its volumes", r.DeleteVolumes), partIf("reset imported machines", r.ResetImported),
		partIf("even without a last backup", r.SkipFailedBackup), partIf("after its operation has stopped", r.Stopped),
		Part("only the kept volumes of", r.VolumesOf))
	s.OnlyDirect = r.keptOnlyDirect()
	return s
}

// DeletionPreview has what a deletion would remove.
type DeletionPreview struct {
	// Record is empty if there is none, or if the store cannot be read.
	Record cluster.Record `json:"record,omitzero"`
	// Losses continues the question with the volumes that the resets of a pool destroy.
	Losses string `json:"losses,omitempty"`
	// Kept is all that a request with VolumesOf gets.
	Kept []cluster.KeptVolumes `json:"kept,omitempty"`
	report.Warned
}

// Deletion is the run that deletes a cluster, or the one that must end first.
type Deletion struct {
	Started
	// Stopping says that the run is another operation, which was canceled. After its end, repeat the request with Stopped.
	Stopping bool `json:"stopping,omitempty"`
	// Creation says that this operation creates the cluster, so it may remove all resources itself.
	Creation bool `json:"creation,omitempty"`
}

func (a lifecycler) DescribeDeletion(ctx context.Context, r DeleteRequest) (out DeletionPreview, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	if r.VolumesOf != "" {
		out.Kept, err = a.keptVolumes(ctx, r)
		return out, err
	}
	a.tellOwner(ctx, r.Cluster, afterDeletion, &out.Warned)
	out.Record = a.meant(ctx, r.Cluster, &out.Warned)
	out.Losses = a.consentedLosses(ctx, out.Record, "")
	return out, cmp.Or(runs.RefuseReleased(out.Record), plan.KeepsImported(out.Record, r.ResetImported))
}

func (a lifecycler) Delete(ctx context.Context, r DeleteRequest) (out Deletion, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	if r.VolumesOf != "" {
		return a.deleteKept(ctx, r)
	}
	name := r.Cluster
	t, held, err := a.withRun(ctx, name, report.Seen{}) // the run checks the uid
	if err != nil {
		return out, err
	}
	if r.Seen.UID == "" && !r.WasGone {
		rec := a.meant(ctx, name, &out.Warned)
		r.Seen.UID, r.WasGone = rec.Ref.UID, !runs.IsLive(rec)
	}
	if held != nil && held.Running && !r.Stopped {
		if err := a.stopForDeletion(ctx, t, r, held, &out); err != nil || out.Run.RunID != "" {
			return out, err
		}
		r.Stopped = true
	}
	if r.Stopped && r.WasGone { // the operation may have written a record since
		r.Seen.UID = a.meant(ctx, name, &out.Warned).Ref.UID
	}
	run, err := a.queue.StartFor(ctx, t, r.ID, name, api.TypeDeleteCluster, name+": delete", "",
		[]temporal.SearchAttributeUpdate{api.AttrPhase.ValueSet(string(cluster.PhaseDeleting))},
		api.DeleteInput{Name: name, UID: r.Seen.UID, DeleteVolumes: r.DeleteVolumes, ResetImported: r.ResetImported, SkipFailedBackup: r.SkipFailedBackup})
	if err == nil {
		out.Run = Run{Cluster: name, Type: api.TypeDeleteCluster, RunID: run.GetRunID()}
	}
	return out, err
}

// stopForDeletion cancels the operation with the lock, unless it is a deletion. out gets the run to wait for, if there is one.
func (a lifecycler) stopForDeletion(ctx context.Context, t client.Client, r DeleteRequest, held *runs.Lifecycle, out *Deletion) error {
	name, run := r.Cluster, Run{Cluster: r.Cluster, Type: held.Type, RunID: held.RunID}
	if held.Deletes() && !a.queue.StrandedRun(ctx, t, cluster.LifecycleID(name)).HasWrongQueue() {
		out.Tell("The cluster is already being deleted (run %s).", held.RunID)
		out.Run = run
		return nil
	}
	if err := cmp.Or(a.stillMeant(ctx, r), checkSeenRun(r.Seen, name, held), a.queue.RequireUpdatedWorkers(ctx, t)); err != nil {
		return err
	}
	out.Tell("Canceling %s (run %s) and waiting until it has stopped.", held.Type, held.RunID)
	if err := t.CancelWorkflow(ctx, cluster.LifecycleID(name), held.RunID); err != nil && !runs.Ended(err) {
		return connect.CLI.Fault("cancel "+held.Type, err)
	}
	switch text, err := a.queue.EndUnbegun(ctx, t, name, held.RunID); {
	case err != nil:
		return err
	case text != "":
		out.Tell("%s.", text)
	default:
		out.Run, out.Stopping, out.Creation = run, true, held.RunsAs() == api.TypeProvisionCluster
	}
	return nil
}

// stillMeant fails if the cluster that was meant has been deleted since. The running operation is then that of a later cluster,
// which may not have written its record yet.
func (a lifecycler) stillMeant(ctx context.Context, r DeleteRequest) error {
	if r.WasGone {
		return nil
	}
	_, now, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err != nil || runs.IsLive(now) && now.Ref.UID == r.Seen.UID {
		return err
	}
	return fault.New(fault.Conflict, "delete cluster "+r.Cluster,
		"the cluster with uid %s was already deleted; nothing was changed; check which cluster has its name now: %s", r.Seen.UID, remedy.Status(r.Cluster))
}
