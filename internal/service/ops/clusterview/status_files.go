package clusterview

import (
	"context"
	"errors"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// readTypos notes the typing errors with which an earlier release has stored the pool, patches and chart values of a cluster. Manifests
// are too large to read for each status; a plan warns of theirs.
func (s *ClusterStatus) readTypos(ctx context.Context, q *runs.TaskQueue, st *store.Store) {
	if s.Phase != cluster.PhaseReady {
		return
	}
	do := "correct it, then run: " + remedy.ApplyEdited(remedy.File)
	if s.Owner != nil {
		do = "correct it in the cluster's source"
	}
	c := cluster.Cluster{Spec: s.record.Spec}
	var err error
	s.typos, err = q.Typos.Of(s.Cluster.Name, c.Digest()+string(do), func() (out []report.Problem, _ error) {
		for _, src := range c.Sources() {
			if src.Manifest || src.Archive {
				continue
			}
			body, err := st.GetBody(ctx, src.Source.Ref, src.Source.SHA256)
			if fault.Is(err, fault.NotFound, fault.Invalid) {
				continue // the operations that need it say so
			}
			if err != nil {
				return out, err
			}
			if found := typosIn(src, body.Reveal()); found != nil {
				out = append(out, report.Problem{What: "a setting in " + src.Field + " has no effect: " + found.Error(), Do: do})
			}
		}
		return out, nil
	})
	if err != nil {
		s.Unknown = append(s.Unknown, "its documents: "+err.Error())
	}
}

func typosIn(s cluster.NamedSource, body []byte) error {
	if !s.Pool {
		lost, _ := decode.Typos(s, body)
		return lost.Err()
	}
	var pool cluster.Pool
	_, err := decode.Into(body, &pool)
	found, _ := errors.AsType[input.Problems](err)
	for _, m := range pool.Spec.Machines {
		for i, patch := range m.Patches {
			if err := typosIn(cluster.NamedSource{}, []byte(patch.Inline)); err != nil {
				found.Add(m.PatchField(i), "%v", err)
				return found // many machines may share the patch
			}
		}
	}
	return err
}
