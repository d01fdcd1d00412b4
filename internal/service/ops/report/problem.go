// Package report has what all answers of operations are made of: failures with their exit codes, warnings, and problems with their actions.
package report

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Problem is a problem and its remedy.
type Problem struct {
	// Group and Node are its subject within a cluster, if it has one. Cluster is set among the problems of a source.
	Cluster string `json:"cluster,omitempty"`
	Group   string `json:"group,omitempty"`
	Node    string `json:"node,omitempty"`

	What string        `json:"what"`
	Do   remedy.Remedy `json:"do,omitempty"`
	// Actions are the requests among Do that the API takes.
	Actions []Action `json:"actions,omitempty"`
	// Waits says that nothing is broken: a person has asked for a pause, which only a person ends.
	Waits bool `json:"waits,omitempty"`
	// Down is since when its node is down or, without a node, the Kubernetes API; zero for other problems.
	Down time.Time `json:"-"`
}

// String returns the problem and its remedy on one line.
func (t Problem) String() string {
	if t.Do == "" {
		return t.What
	}
	return t.What + "; " + string(t.Do)
}

// WaitsForPerson reports whether something goes on only after one of the problem's actions.
func (t Problem) WaitsForPerson() bool {
	return t.Waits || slices.ContainsFunc(t.Actions, Action.unblocks)
}

// The health of a cluster, and the results of checks.
const (
	StateOK      = "ok"
	StateWarning = "warning"
	StateProblem = "problem"
	StateUnknown = "unknown"
)
