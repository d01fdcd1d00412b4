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
type skipper struct {
	clusterName  string
	cluster      *Cluster
	planProgress *PlanProgress
	state        *api.UpgradeState
}

func (c *Control) skipper() skipper {
	return skipper{clusterName: c.Book.Ref().Name, cluster: c.Cluster, planProgress: c.PlanProgress, state: c.State}
}

// validate returns the reason why a node cannot be skipped now.
func (s skipper) validate(name string) error {
	if name == "" {
		return runbook.Fail(fault.Invalid, "node: is required")
	}
	if err := s.validateOlderAPI(name); err != nil {
		return err
	}
	if n := s.planProgress.findNode(name); n != nil {
		switch n.State {
		case upgradeplan.RolloutDone:
			if s.planProgress.isLastWork() {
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
	if len(s.cluster.Observed) == 0 {
		return runbook.Fail(fault.Conflict, "the nodes of %s are not known yet; try again in a moment", s.clusterName)
	}
	if id, _ := s.cluster.identify(name); id == "" {
		return runbook.Fail(fault.Invalid, "node: cluster %s has no node %q", s.clusterName, name)
	}
	return nil
}

// validateOlderAPI refuses to skip a control plane whose API server would stay older than the
// kubelets.
func (s skipper) validateOlderAPI(name string) error {
	n := s.cluster.FindObserved(name)
	if n.Role != cluster.RoleControlPlane {
		return nil
	}
	for at := s.planProgress.Done; at < len(s.planProgress.Plan.Stages); at++ {
		stage := s.planProgress.Plan.Stages[at].Stage
		if stage.Kind != upgradeplan.StageKubernetes || at == s.planProgress.stage && s.planProgress.work == api.WorkKubelet {
			continue
		}
		if upgradeplan.ComponentOutdated(n, upgradeplan.ComponentAPIServer, stage.To.Kubernetes) {
			return runbook.Fail(fault.Conflict, "%s is a control plane and %s follows: no kubelet may be newer than an API server; cancel the upgrade instead",
				n.Name, DescribeStage(stage))
		}
	}
	return nil
}

// skip skips a node, in the current and all later stages.
func (s skipper) skip(name string) string {
	id, _ := s.cluster.identify(name)
	if n := s.planProgress.findNode(name); n != nil {
		id = n.Machine
		switch n.State {
		case upgradeplan.RolloutRunning:
			n.skip = true
			n.stop()
		case upgradeplan.RolloutPending, upgradeplan.RolloutFailed:
			n.State = upgradeplan.RolloutSkipped
		}
	}
	if !slices.Contains(s.state.Skipped, id) {
		s.state.Skipped = append(s.state.Skipped, id)
	}
	return s.cluster.NameOf(id) + " is skipped and keeps its system"
}
