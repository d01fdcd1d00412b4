package upgrade

import (
	"cmp"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// upgrade has the change, the plan and the state of the nodes. All parts of the workflow share it.
type upgrade struct {
	runbook.Runbook
	in       api.UpgradeInput
	state    api.UpgradeState
	resolved activities.ResolveUpgradeResult
	observed []plan.UpgradeNode
	// finalStage is the state that every node has after the upgrade.
	finalStage activities.PinnedStage
	plan       plan.UpgradePlan
	stage      int // index into plan.Stages
	stagesDone int // how many of them are
	work       api.NodeWork
	stepName   string // of the stage under way
	warnings   []plan.Refusal
	// nodes are those of the current rollout, and changed says that it has to look at them again.
	nodes   []*rollingNode
	changed bool
	// others says for the report what was done beside nodes and settings.
	others []string
	// reduced are the groups that were reduced to their max.
	reduced []string
	// newControlPlanes are the ids of those that this run has added.
	newControlPlanes []string
}

// conflictIsFinal has the options for activities that do not repeat a Conflict: the record does not
// change by itself.
func (u *upgrade) conflictIsFinal(summary string) workflow.ActivityOptions {
	opts := u.Short(summary)
	opts.RetryPolicy.NonRetryableErrorTypes = []string{string(fault.Conflict)}
	return opts
}

// targets are the machines that have joined, sorted by name within their groups.
func (u *upgrade) targets(which func(api.MemberStatus) bool) []activities.UpgradeTarget {
	var out []activities.UpgradeTarget
	for _, name := range u.GroupNames() {
		if !u.isWanted(name) {
			continue // the group is being removed
		}
		for _, m := range u.Groups[name].Members {
			if !m.Surge && !m.Kept && (m.Phase == api.MemberReady || m.Phase == api.MemberJoined) && (which == nil || which(m)) {
				out = append(out, runbook.TargetOf(m))
			}
		}
	}
	return out
}

func (u *upgrade) controlPlanes() []activities.UpgradeTarget {
	return u.targets(func(m api.MemberStatus) bool { return m.Role == cluster.RoleControlPlane })
}

func (u *upgrade) observe(ctx workflow.Context, stage *activities.PinnedStage) ([]plan.UpgradeNode, error) {
	out, err := runbook.Call(ctx, &u.Caller, u.Waiting("read the versions of every node", u.Timing().Joined), runbook.ATalos.ObserveNodes,
		activities.ObserveNodesInput{Ref: u.Ref(), Nodes: u.targets(nil), Stage: stage})
	former := map[string][]string{}
	for _, g := range u.resolved.Spec.NodeGroups {
		former[g.Name] = u.formerMachines(g.Name)
	}
	for i := range out.Nodes {
		out.Nodes[i].Former = slices.Contains(former[out.Nodes[i].Group], out.Nodes[i].Machine)
	}
	return out.Nodes, err
}

// formerMachines are the ids of the machines of a group that were made of other settings than it is to have.
func (u *upgrade) formerMachines(group string) []string {
	view := u.Groups[group]
	if view == nil {
		return nil // it has not reported
	}
	var out []string
	now, want := machineSettings(u.Spec, group), machineSettings(u.resolved.Spec, group)
	for _, m := range view.Members {
		// A group without recorded settings has been started with the wanted ones.
		if want != "" && cmp.Or(m.MadeOf, now, want) != want || slices.Contains(u.resolved.Former, m.ID) {
			out = append(out, m.ID)
		}
	}
	return out
}

// isLeftOut reports whether a node keeps its versions until its machine is replaced.
func (u *upgrade) isLeftOut(machine string) bool {
	return plan.LeavesOut(u.findObserved(machine), u.resolved.Pinned.KubernetesVersion)
}

// machineSettings are the settings of which the machines of a group are made; empty if the spec has no such group.
func machineSettings(s cluster.Spec, group string) string {
	for _, in := range (runbook.GroupInputs{Spec: s}).All() {
		if in.Group == group {
			return runbook.MachineSettings(in)
		}
	}
	return ""
}

// addedGroups are the wanted groups without a workflow. They follow from the record alone, so a
// later upgrade can continue.
func (u *upgrade) addedGroups() []cluster.NodeGroup {
	return slices.DeleteFunc(slices.Clone(u.resolved.Spec.NodeGroups), u.groupExists)
}

// groupExists reports whether the record names the workflow of a group.
func (u *upgrade) groupExists(g cluster.NodeGroup) bool {
	return slices.Contains(u.resolved.Record.GroupWorkflows, cluster.GroupID(u.Ref().Name, g.Name))
}

// restoresGroup reports whether a group is wanted again whose removal had started.
func (u *upgrade) restoresGroup() bool {
	return slices.ContainsFunc(plan.RemovedGroups(u.resolved.Spec, u.Spec), u.groupExists)
}

// removedGroups are the names of groups that have a workflow and are not wanted.
func (u *upgrade) removedGroups() []string {
	var out []string
	for _, id := range u.resolved.Record.GroupWorkflows {
		if name := runbook.GroupOf(id); !u.isWanted(name) {
			out = append(out, name)
		}
	}
	return out
}

// isWanted reports whether a group belongs to the wanted cluster.
func (u *upgrade) isWanted(name string) bool {
	return name == cluster.ControlPlaneGroup || runbook.HasGroup(u.resolved.Spec, name)
}

// reportingGroups are the workflow ids of the groups that report their members. Groups that are being
// removed are left out, since their workflows may have ended.
func (u *upgrade) reportingGroups() []string {
	return slices.DeleteFunc(slices.Clone(u.resolved.Record.GroupWorkflows), func(id string) bool { return !u.isWanted(runbook.GroupOf(id)) })
}

// withCurrentGroups returns a spec with the groups that the cluster has now: none is added or
// removed while nodes are changed.
func (u *upgrade) withCurrentGroups(s cluster.Spec) cluster.Spec {
	s.NodeGroups = slices.DeleteFunc(slices.Clone(s.NodeGroups), func(g cluster.NodeGroup) bool {
		return !runbook.HasGroup(u.Spec, g.Name) && !u.groupExists(g)
	})
	return plan.WithRemovedGroups(u.Spec, s)
}

// uncommitted reports whether the record lacks the wanted spec.
func (u *upgrade) uncommitted() bool {
	return u.resolved.Record.SpecDigest != u.resolved.SpecDigest
}

// updateRecord changes the record and reads it again.
func (u *upgrade) updateRecord(ctx workflow.Context, summary string, change activities.RecordChange) error {
	change.Ref = u.Ref()
	rec, err := runbook.Call(ctx, &u.Caller, u.Short(summary), runbook.ARecords.UpdateRecord, change)
	if err == nil {
		u.resolved.Record = rec
	}
	return err
}

// updateSettledRecord removes finished entries from the record.
func (u *upgrade) updateSettledRecord(ctx workflow.Context, in activities.SettleRecordInput) error {
	in.Ref = u.Ref()
	rec, err := runbook.Call(ctx, &u.Caller, u.Short("update the record"), runbook.ARecords.SettleRecord, in)
	if err == nil {
		u.resolved.Record = rec
	}
	return err
}

func (u *upgrade) running() int {
	count := 0
	for _, n := range u.nodes {
		if n.State == plan.RolloutRunning {
			count++
		}
	}
	return count
}

// failedNodes names the failed nodes of the rollout and their problems.
func (u *upgrade) failedNodes() string {
	var out []string
	for _, n := range u.nodes {
		if n.State == plan.RolloutFailed {
			out = append(out, n.Name+": "+n.Note)
		}
	}
	return strings.Join(out, "; ")
}

// findNode finds a node of the rollout by machine id or name.
func (u *upgrade) findNode(name string) *rollingNode {
	i := slices.IndexFunc(u.nodes, func(n *rollingNode) bool { return n.Machine == name || n.Name == name })
	if i < 0 {
		return nil
	}
	return u.nodes[i]
}

// findObserved finds a node of the cluster by machine id or name. The result is empty if there is none.
func (u *upgrade) findObserved(name string) plan.UpgradeNode {
	for _, n := range u.observed {
		if n.Machine == name || n.Name == name {
			return n
		}
	}
	return plan.UpgradeNode{}
}

func (u *upgrade) nameOf(machine string) string { return cmp.Or(u.findObserved(machine).Name, machine) }
