package specfile

import (
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// Waves reads a file of waves, checks everything and fills in the defaults. Of the reader it needs only the Policy, which limits
// the gates. The error is input.Problems, with lines.
func (r Reader) Waves(data []byte) (gitops.Waves, error) {
	w, pos, problems := gitops.DecodeWaves(data)
	if len(pos) == 0 {
		return gitops.Waves{}, problems
	}
	if problems = problems.With(gitops.CheckWaves(w)).With(check.Gates("gates", w.Gates)).With(r.Policy.CheckGates("gates", w.Gates)); len(problems) > 0 {
		return gitops.Waves{}, pos.Locate(problems).ByLine()
	}
	return w, nil
}
