package machines

import (
	"context"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// OwnImages returns those of the pool's entries.
func (p *Provider) OwnImages(ctx context.Context) ([]cluster.OwnImage, error) {
	pool, err := p.pool(ctx)
	return pool.OwnImages(), err
}

// lostImages warns of the machines that a group takes and gives another image than they run. It leaves out nodes that are to be reset.
func lostImages(field string, taken []poolplan.Candidate, t cloud.Target) (out []cloud.AccountProblem) {
	for _, c := range taken {
		if why := c.LosesImage(t.Pinned); why != "" && c.Claim.Free() {
			out = append(out, cloud.AccountProblem{Field: field, Problem: why, Uncertain: true})
		}
	}
	return out
}
