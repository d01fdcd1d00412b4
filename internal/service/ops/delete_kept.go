package ops

import (
	"context"
	"slices"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// keptOnlyDirect keeps DeleteRequest.VolumesOf from the server, whose permissions go by the labels of the cluster that has the name now.
func (r *DeleteRequest) keptOnlyDirect() error {
	if r.VolumesOf == "" {
		return nil
	}
	return fault.New(fault.Unauthorized, "", "the server knows no permissions for an earlier cluster; with the store's key, add --delete-volumes-of to: %s",
		remedy.RunDirectly("delete", r.Cluster))
}

// keptVolumes returns the volumes that a request with VolumesOf names. Errors: NotFound.
func (a lifecycler) keptVolumes(ctx context.Context, r DeleteRequest) ([]cluster.KeptVolumes, error) {
	_, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	kept := slices.DeleteFunc(rec.KeptVolumes(), func(k cluster.KeptVolumes) bool { return k.UID != r.VolumesOf })
	if err == nil && len(kept) == 0 {
		err = fault.New(fault.NotFound, "delete volumes", "no deleted cluster %q with uid %s has kept volumes; see: %s",
			r.Cluster, phrase.Printable(r.VolumesOf), remedy.Status(r.Cluster))
	}
	return kept, err
}

// deleteKept cancels no operation. Its input has a uid that no cluster has, so that a worker which ignores VolumesOf deletes none.
func (a lifecycler) deleteKept(ctx context.Context, r DeleteRequest) (out Deletion, err error) {
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	run, err := a.queue.StartFor(ctx, t, r.ID, r.Cluster, api.TypeDeleteCluster, r.Cluster+": delete kept volumes", "",
		[]temporal.SearchAttributeUpdate{api.AttrPhase.ValueSet(string(cluster.PhaseReady))}, // until the run has read the record
		api.DeleteInput{Name: r.Cluster, UID: "none", VolumesOf: r.VolumesOf})
	if err == nil {
		out.Run = Run{Cluster: r.Cluster, Type: api.TypeDeleteCluster, RunID: run.GetRunID()}
	}
	return out, err
}

// tellKeptVolumes names a cluster of a list that has any, also a deleted one without a row.
func tellKeptVolumes(w *report.Warned, name string, kept []cluster.ControllerResource) {
	if len(kept) > 0 {
		w.Tell("%s: the cloud still has %s of deleted clusters; see: %s", name, phrase.Count(len(kept), "volume"), remedy.Status(name))
	}
}
