package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// needsTrial reports whether a node has to keep the wanted patches before they are recorded: it can roll back what cuts it off, and a
// new machine cannot. A revert has been tried before, and beside a broken control plane no worker node would pass its health gates.
func (s *Stages) needsTrial() bool {
	return len(s.Cluster.Resolved.Trials) > 0 && s.State.Fix != upgradeplan.Reverts && !s.HasBrokenControlPlane()
}

// beforeTrial records only that a change has begun, so that a revert is accepted if the trial leaves a node unhealthy.
func (s *Stages) beforeTrial(ctx workflow.Context) error {
	return s.Cluster.UpdateRecord(ctx, "record that a node tries new network settings",
		activities.RecordChange{Unfinished: true, Untouched: s.Cluster.Resolved.Untouched})
}

// afterTrial returns a function that records the stage, and so ends the trials of this run.
func (s *Stages) afterTrial(record func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		err := record(ctx)
		if err == nil {
			s.Cluster.Resolved.Trials = nil
		}
		return err
	}
}

// isProven reports whether nodes have shown all that they have to before new machines get the stage.
func (r *rollout) isProven() bool {
	return r.proven != nil && r.PlanProgress.running() == 0 && len(upgradeplan.Untried(r.items())) == 0 &&
		slices.ContainsFunc(r.PlanProgress.nodes, func(n *rollingNode) bool { return n.State == upgradeplan.RolloutDone })
}
