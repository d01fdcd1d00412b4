package clusterview

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// releaseProblems are all problems of a released cluster. Its nodes and refused operations are none.
func (s ClusterStatus) releaseProblems() (out []report.Problem) {
	for _, m := range s.misplaced {
		out = append(out, m.Problem())
	}
	switch running := s.Lifecycle != nil && s.Lifecycle.Running; {
	case s.record.Released.Finished:
	case !running:
		out = append(out, report.Problem{
			What: "Ichor has not finished handing the cluster over", Do: "continue it with: " + remedy.FinishRelease(s.Cluster.Name),
		})
	case s.Workers != "":
		out = append(out, report.Problem{What: s.Workers})
	}
	return out
}

// survivors returns the members of the groups that are protected because they have survived a restore.
func (s ClusterStatus) survivors() (out []string) {
	for _, g := range s.Groups {
		for _, m := range g.Members {
			if s.record.ProtectsSurvivor(g.Group, m.Name) {
				out = append(out, m.Name)
			}
		}
	}
	slices.Sort(out)
	return out
}
