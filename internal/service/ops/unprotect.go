package ops

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// UnprotectRequest ends the protection of worker nodes that have survived a restore; of all, if it names none.
type UnprotectRequest struct {
	ClusterRequest
	Nodes []string `json:"nodes,omitempty"`
}

func (r *UnprotectRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, cmp.Or(strings.Join(r.Nodes, ", "), "all nodes"))
}

// Unprotected has the nodes whose protection has ended.
type Unprotected struct {
	Cluster cluster.Ref `json:"cluster"`
	Nodes   []string    `json:"unprotected"`
	report.Warned
}

func (a lifecycler) Unprotect(ctx context.Context, r UnprotectRequest) (Unprotected, error) {
	st, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err = cmp.Or(err, checkSeenCluster(r.Seen, r.Cluster, rec)); err != nil {
		return Unprotected{}, err
	}
	out := Unprotected{Cluster: rec.Ref, Nodes: append([]string{}, r.Nodes...)}
	if len(out.Nodes) == 0 {
		out.Nodes = append(out.Nodes, rec.Survivors.Nodes...)
	}
	if i := slices.IndexFunc(out.Nodes, func(n string) bool { return !rec.Survivors.Has(n) }); i >= 0 {
		return Unprotected{}, fault.New(fault.NotFound, "unprotect "+out.Nodes[i],
			"it is not protected as the survivor of a restore; nothing was changed. Protected nodes: %s",
			cmp.Or(strings.Join(rec.Survivors.Nodes, ", "), "none"))
	}
	if t, down := a.in.Temporal(ctx); down == nil { // it also works without Temporal
		if err := a.queue.RequireUpdatedWorkers(ctx, t); err != nil {
			return Unprotected{}, err
		}
	}
	_, _, err = st.ChangeRecord(ctx, rec.Ref, func(rec *cluster.Record) {
		rec.Survivors.Nodes = slices.DeleteFunc(rec.Survivors.Nodes, func(n string) bool { return slices.Contains(out.Nodes, n) })
	})
	return out, err
}
