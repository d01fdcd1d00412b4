package activities

import (
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// ProblemList is a list of problems with fields of a spec, as one error.
type ProblemList []input.Problem

func (p ProblemList) Error() string {
	all := make([]string, len(p))
	for i, x := range p {
		all[i] = x.String()
	}
	return strings.Join(all, "; ")
}

// Add adds a problem of a field.
func (p *ProblemList) Add(field, format string, args ...any) {
	(*input.Problems)(p).Add(field, format, args...)
}

// AccountProblemOf reports an error from outside the cloud account.
func AccountProblemOf(field string, err error) cloud.AccountProblem {
	lack := cloud.AccountProblem{Field: field, Problem: err.Error()}
	if fault.Is(err, fault.Unavailable) {
		lack.Problem += "; check that ichor-worker can reach it, and try again"
	}
	return lack
}
