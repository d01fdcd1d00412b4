package api

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// FailureAdvice says what to do after a run of a workflow type has failed with an error that has no remedy. It is empty for an unknown type.
func FailureAdvice(kind, clusterName string) remedy.Remedy {
	again := continuation(kind, clusterName)
	if again == "" {
		return ""
	}
	return "fix the cause and " + again
}

// AdviceAfter is FailureAdvice for an error whose remedy is own, or empty. The error's message has the conditions of that remedy.
func AdviceAfter(kind, clusterName string, own remedy.Remedy) remedy.Remedy {
	// These are for a run that has not ended, or lead back to this advice.
	if slices.Contains([]remedy.Remedy{"", remedy.Status(clusterName), remedy.Watch(clusterName), remedy.Cancel(clusterName)}, own) {
		return FailureAdvice(kind, clusterName)
	}
	again := continuation(kind, clusterName)
	if again == "" || slices.Contains(replacedBy[kind], own.Subcommand()) {
		return "as the error says: " + own
	}
	return "as the error says: " + own + "; then " + again
}

// replacedBy are the commands of ichor that continue a failed run or take its place. Others only remove the cause of its failure.
var replacedBy = map[string][]string{
	TypeApplyCluster:     {"apply", "delete", "recover"},
	TypeProvisionCluster: {"apply", "delete", "recover"},
	TypeDeleteCluster:    {"delete"},
	TypeRollingUpgrade:   {"apply", "delete", "recover"},
	TypeReplaceNode:      {"restore", "recover", "delete"},
	TypeRestoreCluster:   {"restore", "recover", "replace", "delete"},
	TypeRecoverCluster:   {"restore", "recover"},
	TypeRollbackNode:     {"upgrade", "replace", "rollback"},
	TypeRotateSecrets:    {"rotate"},
}

// continuation says how to continue a failed run once its cause is gone.
func continuation(kind, clusterName string) remedy.Remedy {
	switch kind {
	case TypeApplyCluster:
		return "run again: " + remedy.ContinueApply(remedy.File) + "; it continues there"
	case TypeProvisionCluster:
		return "run again: " + remedy.ContinueApply(remedy.File) + "; or remove the cluster: " + remedy.Delete(clusterName)
	case TypeDeleteCluster:
		return "run again: " + remedy.FinishDeletion(clusterName)
	case TypeReleaseCluster:
		return "run again: " + remedy.FinishRelease(clusterName)
	case TypeRollingUpgrade:
		return remedy.Repeat() + "; it continues with the remaining nodes"
	case TypeReplaceNode, TypeRestoreCluster, TypeRecoverCluster:
		return remedy.Repeat() + "; it continues there"
	case TypeRollbackNode, TypeImportCluster:
		return remedy.Repeat()
	case TypeRotateSecrets:
		return "continue with the command that the error names"
	}
	return ""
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

// GroupFile says where the settings of a group are changed.
func GroupFile(standalone bool) remedy.Remedy {
	if standalone {
		return "the provider's file"
	}
	return "the cluster's file, then: " + remedy.ApplyEdited(remedy.File)
}

// GrowthAdvice says what to do about a group that cannot create its machines.
func GrowthAdvice(s GroupStatus) remedy.Remedy {
	retry, file := remedy.ResumeGroup(s.Cluster.Name, s.Group), GroupFile(s.Standalone)
	why := GrowthFailure(s)
	var do remedy.Remedy
	switch {
	case why == nil:
		return "show its machines with: " + remedy.Group(s.Cluster.Name, s.Group)
	case why.Reason == fault.BeyondMax:
		return remedy.RaiseMax(file)
	case why.Kind == fault.Capacity && s.Cloud.HasPool():
		do = "it retries automatically; repair a machine of its flavor, or add one to the pool, then: " + remedy.ApplyEdited(remedy.File)
	case why.Kind == fault.Capacity:
		do = "it retries automatically; add other flavors or zones to its alternatives in " + file
	case why.Remedy != "" && !slices.Contains([]string{"resume", "status", "group"}, why.Remedy.Subcommand()):
		do = why.Remedy + "; then retry: " + retry
	case why.Kind == fault.Quota:
		do = "ask the cloud for a higher quota, then retry: " + retry
	default:
		do = "fix the cause, then retry: " + retry
	}
	failed := 0
	for _, m := range s.Members {
		if m.Phase == MemberFailed {
			failed++
		}
	}
	if rest := s.Target - failed; failed > 0 && s.Max > 0 && rest >= s.Min {
		do += "; or give up these machines: " + remedy.GiveUpMachines(s.Cluster.Name, s.Group, rest)
	}
	return do
}

// NoControlPlane is the problem of a cluster whose group of control planes has no machine, or only failed ones.
const NoControlPlane = "the cluster has no control plane: their machines are gone or have failed"

// NoControlPlaneAdvice is the remedy for NoControlPlane. RecoverCluster refuses while node groups run.
func NoControlPlaneAdvice(clusterName string) remedy.Remedy {
	return "make new ones: " + remedy.Restore(clusterName) +
		"; if the network is gone, too, terminate the node groups and run: " + remedy.Recover(clusterName)
}
