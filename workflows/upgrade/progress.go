package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// The state of an upgrade has what it has done for each stage, so that neither a resume nor the next run repeats it.

// workPull stands in the state for the pull of a stage's images.
const workPull api.NodeWork = "pull"

// stageKey names a stage in the state. It has only the versions that the stage changes, since a later plan may have others beside them.
func stageKey(stage upgradeplan.Stage) string {
	key := string(stage.Kind)
	switch stage.Kind {
	case upgradeplan.StageTalos:
		key += " " + stage.To.Talos + " " + stage.To.Schematic
	case upgradeplan.StageKubernetes:
		key += " " + stage.To.Kubernetes
	case upgradeplan.StageConfig, upgradeplan.StageMachines:
	}
	return key
}

// saveOnce stores a snapshot of etcd before a stage, unless the stage has one: a second would be from after its first changes.
func (s *Stages) saveOnce(ctx workflow.Context, stage upgradeplan.Stage) error {
	if slices.Contains(s.State.SnapshotStages, stageKey(stage)) {
		return nil
	}
	err := s.SaveEtcd(ctx)
	if err == nil {
		s.State.SnapshotStages = append(s.State.SnapshotStages, stageKey(stage))
	}
	return err
}

func hasFinished(state *api.UpgradeState, stage upgradeplan.Stage, work api.NodeWork, machine string) bool {
	return slices.Contains(state.Finished[workKey(stage, work)], machine)
}

// noteFinished notes that work has succeeded on a machine, and reports whether that is the first time.
func noteFinished(state *api.UpgradeState, stage upgradeplan.Stage, work api.NodeWork, machine string) bool {
	if hasFinished(state, stage, work, machine) {
		return false
	}
	if state.Finished == nil {
		state.Finished = map[string][]string{}
	}
	key := workKey(stage, work)
	state.Finished[key] = append(state.Finished[key], machine)
	return true
}

func workKey(stage upgradeplan.Stage, work api.NodeWork) string {
	return stageKey(stage) + ": " + string(work)
}

// newRunDue reports whether the workflow continues as new when no node is in progress. That needs progress in this run: a node
// that no earlier run has finished. Otherwise a cluster whose reading alone fills a history would be read for ever.
func (r *rollout) newRunDue(ctx workflow.Context) bool {
	return r.historyFull(ctx) && *r.advanced
}
