package specfile

import (
	"github.com/ichor-project/ichor/internal/check"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// Waves reads a file of waves, checks everything and fills in the defaults. Of the reader it needs only the Policy, which limits
// the gates. The error is cluster.Problems, with lines.
func (r Reader) Waves(data []byte) (cluster.Waves, error) {
	w, pos, problems := cluster.DecodeWaves(data)
	if len(pos) == 0 {
		return cluster.Waves{}, problems
	}
	if problems = problems.With(plan.CheckWaves(w)).With(check.Gates("gates", w.Gates)).With(r.Policy.CheckGates("gates", w.Gates)); len(problems) > 0 {
		return cluster.Waves{}, pos.Locate(problems).ByLine()
	}
	return w, nil
}
