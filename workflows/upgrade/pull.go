package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// maxParallelPulls limits the nodes that pull images at the same time.
const maxParallelPulls = 10

// pullImages lets every node that will run them pull its new images before anything changes.
func (s *Stages) pullImages(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage) error {
	nodes := slices.DeleteFunc(s.Cluster.Targets(nil), func(t wire.UpgradeTarget) bool { return !s.lacksImages(stage, t.Node.MachineID) })
	return runbook.ForEach(ctx, "pull images", maxParallelPulls, nodes, func(ctx workflow.Context, t wire.UpgradeTarget) error {
		left, err := s.Cluster.departure(t).Watch(ctx, func(ctx workflow.Context) error {
			return runbook.Do(ctx, &s.Book.Caller, s.Book.Refusable("pull images on "+t.Node.Name, s.Book.Timing().Image),
				runbook.A.Talos.PullComponentImages, talosact.PullComponentsInput{NodeWorkInput: s.nodeWork(t), Stage: want.ForNode(t.Group, t.Node.Name)})
		})
		if err == nil && !left {
			noteFinished(s.State, stage, workPull, t.Node.MachineID)
		}
		return runbook.Failed(t.Node.Name, err)
	})
}

// lacksImages reports whether a machine gets a stage of Kubernetes and has not pulled its images. One that has joined since the plan
// counts as outdated.
func (s *Stages) lacksImages(stage upgradeplan.Stage, machine string) bool {
	if slices.Contains(s.State.Skipped, machine) || s.Cluster.IsLeftOut(machine) || hasFinished(s.State, stage, workPull, machine) {
		return false
	}
	seen := s.Cluster.FindObserved(machine)
	return seen.Machine == "" || upgradeplan.NeedsStage(seen, stage)
}
