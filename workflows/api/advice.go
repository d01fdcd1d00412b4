package api

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/fault"
)

// failureAdvice is the remedy after a failed run; NAME is the cluster.
var failureAdvice = map[string]string{
	TypeApplyCluster:     "fix the cause and run again: ichor apply -f FILE; it continues there",
	TypeProvisionCluster: "fix the cause and run again: ichor apply -f FILE; or remove the cluster: ichor delete NAME",
	TypeDeleteCluster:    "fix the cause and run again: ichor delete NAME",
	TypeRollingUpgrade:   "fix the cause and run the same command again; it continues with the remaining nodes",
	TypeReplaceNode:      "fix the cause and run the same command again; it continues there",
	TypeRestoreCluster:   "fix the cause and run the same command again; it continues there",
	TypeRecoverCluster:   "fix the cause and run the same command again; it continues there",
	TypeRollbackNode:     "fix the cause and run the same command again",
	TypeRotateSecrets:    "fix the cause, and continue with the command that the error names",
}

// FailureAdvice says what to do after a run of a workflow type has failed; it is empty for an unknown type.
func FailureAdvice(kind, clusterName string) string {
	return strings.ReplaceAll(failureAdvice[kind], "NAME", clusterName)
}

// GrowthFailure returns why a group lacks machines: the failure of one of them, or its own. It is nil if none is known.
func GrowthFailure(s GroupStatus) *Failure {
	for _, m := range s.Members {
		if m.Failure != nil {
			return m.Failure
		}
	}
	return s.Failure
}

// GrowthAdvice says what to do about a group that cannot create its machines.
func GrowthAdvice(s GroupStatus) string {
	group, file := s.Cluster.Name+"/"+s.Group, "the cluster's file, then: ichor apply -f FILE"
	if s.Standalone {
		file = "the provider's file"
	}
	why := GrowthFailure(s)
	var do string
	switch {
	case why == nil:
		return "show its machines with: ichor group " + group
	case why.Reason == fault.BeyondMax:
		return "raise its max in " + file
	case why.Kind == fault.Quota:
		do = "ask the cloud for a higher quota, then retry: ichor resume " + group
	case why.Kind == fault.Capacity:
		do = "it retries automatically; add other flavors or zones to its alternatives in " + file
	default:
		do = "fix the cause, then retry: ichor resume " + group
	}
	failed := 0
	for _, m := range s.Members {
		if m.Phase == MemberFailed {
			failed++
		}
	}
	if rest := s.Target - failed; failed > 0 && s.Max > 0 && rest >= s.Min {
		do += fmt.Sprintf("; or give up these machines: ichor scale %s --to %d", group, rest)
	}
	return do
}

// NoControlPlane is the problem of a cluster whose group of control planes has no machine, or only failed ones.
const NoControlPlane = "the cluster has no control plane: their machines are gone or have failed"

// NoControlPlaneAdvice is the remedy for NoControlPlane. RecoverCluster refuses while node groups run.
func NoControlPlaneAdvice(clusterName string) string {
	return fmt.Sprintf("make new ones from a backup: ichor restore %[1]s --snapshot latest; "+
		"if the network is gone, too, terminate the node groups and run: ichor recover %[1]s", clusterName)
}
