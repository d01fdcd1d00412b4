package report

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/health"
)

// Findings are conditions as people read them.
type Findings struct {
	Problems []Problem
	// Notes tell of what is wrong, and stops nothing.
	Notes []Problem
	// Unknown has a line for each type that is not known. One line stands for all types of a node that have the same reason.
	Unknown []string
}

// Add takes conditions of a group, or of a cluster if group is empty. It knows no type, so a new one needs no change here.
func (f *Findings) Add(group string, all health.Conditions) {
	var unknown health.Conditions
	for _, c := range all {
		switch {
		case c.Status == health.Unknown:
			if c.Node == "" || !slices.ContainsFunc(unknown, func(o health.Condition) bool { return o.Node == c.Node && o.Reason == c.Reason }) {
				unknown = append(unknown, c)
			}
		case c.Status == health.True:
		case c.IsWarning():
			f.Notes = append(f.Notes, ProblemOf(group, c))
		default:
			f.Problems = append(f.Problems, ProblemOf(group, c))
		}
	}
	for _, c := range unknown.ByType() {
		f.Unknown = append(f.Unknown, c.Message)
	}
}

// ProblemOf returns a condition that is False, with its subject and its remedy.
func ProblemOf(group string, c health.Condition) Problem {
	return Problem{Group: group, Node: c.Node, What: c.Message, Do: c.Remedy}
}
