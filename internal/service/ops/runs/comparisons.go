package runs

import (
	"context"
	"fmt"
	"sync"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preview"
)

// comparisons has the last comparison without nodes of each cluster. A page repeats those of a whole wave every few seconds.
type comparisons struct{ byName sync.Map }

type comparison struct {
	of   string
	docs preview.Documents
}

func (c *comparisons) Of(ctx context.Context, in Installation, rec cluster.Record, spec cluster.Cluster) (preview.Documents, error) {
	key := fmt.Sprint(rec.Ref.UID, rec.SpecDigest, rec.GroupWorkflows, rec.Pinned.TalosVersion, spec.Digest())
	if last, ok := c.byName.Load(rec.Ref.Name); ok && last.(comparison).of == key {
		return last.(comparison).docs, nil
	}
	docs, err := in.Compare(ctx, rec, spec.Spec, nil)
	if err == nil {
		c.byName.Store(rec.Ref.Name, comparison{key, docs})
	}
	return docs, err
}
