package clusterview

import (
	"context"
	"errors"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// readSlips notes the typing errors with which an earlier release has stored the pool, patches and chart values of a cluster. Manifests
// are too large to read for each status; a plan warns of theirs.
func readSlips(ctx context.Context, st *store.Store, status *ClusterStatus) {
	do := "correct it, then run: " + remedy.ApplyEdited(remedy.File)
	if status.Owner != nil {
		do = "correct it in the cluster's source"
	}
	c := cluster.Cluster{Spec: status.record.Spec}
	for _, s := range c.Sources() {
		if s.Manifest || s.Archive || status.Phase != cluster.PhaseReady {
			continue
		}
		body, err := st.GetBody(ctx, s.Source.Ref, s.Source.SHA256)
		if fault.Is(err, fault.NotFound, fault.Invalid) {
			continue // the operations that need it say so
		}
		if err != nil {
			status.Unknown = append(status.Unknown, "its documents: "+err.Error())
			return
		}
		if found := slipsIn(s, body.Reveal()); found != nil {
			status.slips = append(status.slips, report.Problem{What: "a setting in " + s.Field + " has no effect: " + found.Error(), Do: do})
		}
	}
}

func slipsIn(s cluster.NamedSource, body []byte) error {
	if !s.Pool {
		lost, _ := decode.Slips(s, body)
		return lost.Err()
	}
	var pool cluster.Pool
	_, err := decode.Into(body, &pool)
	found, _ := errors.AsType[cluster.Problems](err)
	for _, m := range pool.Spec.Machines {
		for i, patch := range m.Patches {
			if err := slipsIn(cluster.NamedSource{}, []byte(patch.Inline)); err != nil {
				found.Add(m.PatchField(i), "%v", err)
				return found // many machines may share the patch
			}
		}
	}
	return err
}
