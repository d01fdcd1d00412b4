package api

import "github.com/ichor-project/ichor/internal/model/cluster"

// RunsAs returns the workflow type whose steps, queries and requests a run under the lock of a cluster
// has: its own, or that as which ApplyCluster runs. phase is the run's search attribute IchorPhase. The
// type stays ApplyCluster until the run knows whether the cluster exists.
func RunsAs(workflowType string, phase cluster.Phase) string {
	if workflowType != TypeApplyCluster {
		return workflowType
	}
	switch phase {
	case cluster.PhaseCreating, cluster.PhaseFailed, cluster.PhaseDeleting, cluster.PhaseDeleted:
		return TypeProvisionCluster
	case cluster.PhaseUpgrading, cluster.PhaseReady:
		return TypeRollingUpgrade
	}
	return workflowType
}
