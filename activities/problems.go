package activities

import (
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// ProblemList is a list of problems with fields of a spec, as one error.
type ProblemList []cluster.Problem

func (p ProblemList) Error() string {
	all := make([]string, len(p))
	for i, x := range p {
		all[i] = x.String()
	}
	return strings.Join(all, "; ")
}

// Add adds a problem of a field.
func (p *ProblemList) Add(field, format string, args ...any) {
	(*cluster.Problems)(p).Add(field, format, args...)
}
