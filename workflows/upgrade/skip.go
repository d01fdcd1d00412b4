package upgrade

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// skipper takes nodes out of an upgrade at the request of an operator.
type skipper struct{ *Scope }

// validate returns the reason why a node cannot be skipped now.
func (s skipper) validate(name string) error {
	if name == "" {
		return runbook.Fail(fault.Invalid, "node: is required")
	}
	if s.onlyAccepts(name) || s.acceptsSoak(name) {
		return nil
	}
	if err := s.validateOlderAPI(name); err != nil {
		return err
	}
	if n := s.PlanProgress.findNode(name); n != nil {
		switch n.State {
		case upgradeplan.RolloutDone:
			if s.PlanProgress.isLastWork() && !s.PlanProgress.worse {
				return runbook.Fail(fault.Conflict, "%s is already upgraded", n.Name)
			}
		case upgradeplan.RolloutSkipped:
			return runbook.Fail(fault.Conflict, "%s is already skipped", n.Name)
		case upgradeplan.RolloutRunning:
			if !n.Blocked {
				return runbook.Fail(fault.Conflict, "%s has been in progress since %s; skip it when it is blocked, or cancel the upgrade", n.Name,
					n.Began.UTC().Format(time.RFC3339))
			}
		}
		return nil
	}
	if len(s.Cluster.Observed) == 0 {
		return runbook.Fail(fault.Conflict, "the nodes of %s are not known yet; try again in a moment", s.Book.Ref().Name)
	}
	if id, _ := s.Cluster.identify(name); id == "" {
		return runbook.Fail(fault.Invalid, "node: cluster %s has no node %q", s.Book.Ref().Name, name)
	}
	return nil
}

// validateOlderAPI refuses to skip a control plane whose API server would stay older than the
// kubelets.
func (s skipper) validateOlderAPI(name string) error {
	n := s.Cluster.FindObserved(name)
	if n.Role != cluster.RoleControlPlane {
		return nil
	}
	for at := s.PlanProgress.Done; at < len(s.PlanProgress.Plan.Stages); at++ {
		stage := s.PlanProgress.Plan.Stages[at].Stage
		if stage.Kind != upgradeplan.StageKubernetes || at == s.PlanProgress.stage && s.PlanProgress.work == api.WorkKubelet {
			continue
		}
		if upgradeplan.ComponentOutdated(n, upgradeplan.ComponentAPIServer, stage.To.Kubernetes) {
			return runbook.Fail(fault.Conflict, "%s is a control plane and %s follows: no kubelet may be newer than an API server; cancel the upgrade instead",
				n.Name, DescribeStage(stage))
		}
	}
	return nil
}

// onlyAccepts reports whether the request is about the fault of a control plane that still needs its next turns.
func (s skipper) onlyAccepts(name string) bool {
	return s.PlanProgress.worse && s.validateOlderAPI(name) != nil
}

// acceptsSoak reports whether the request names the canary after whose soak the cluster is worse.
func (s skipper) acceptsSoak(name string) bool {
	return s.PlanProgress.soak.Active() && (name == s.PlanProgress.soak.Canary || s.Cluster.NameOf(name) == s.PlanProgress.soak.Canary)
}

// skip skips a node, in the current and all later stages.
func (s skipper) skip(name string) string {
	if s.acceptsSoak(name) {
		s.State.Approved, s.PlanProgress.worse = append(s.State.Approved, soakKey(s.PlanProgress.soak)), false
		return "the cluster is accepted as it is after the soak; " + s.PlanProgress.soak.Canary + " keeps its later turns"
	}
	id, _ := s.Cluster.identify(name)
	if s.onlyAccepts(name) {
		s.PlanProgress.accepted = append(s.PlanProgress.accepted, id)
		s.State.Baselines = slices.DeleteFunc(s.State.Baselines, func(b cluster.NodeBaseline) bool { return b.Node.MachineID == id })
		return s.Cluster.NameOf(id) + " is accepted as it is; it is not skipped, since its API server has to be upgraded"
	}
	if n := s.PlanProgress.findNode(name); n != nil {
		id = n.Machine
		switch n.State {
		case upgradeplan.RolloutRunning:
			n.skip = true
			n.stop()
		case upgradeplan.RolloutPending, upgradeplan.RolloutFailed:
			n.State = upgradeplan.RolloutSkipped
		}
	}
	if !slices.Contains(s.State.Skipped, id) {
		s.State.Skipped = append(s.State.Skipped, id)
	}
	return s.Cluster.NameOf(id) + " is skipped and keeps its system"
}
