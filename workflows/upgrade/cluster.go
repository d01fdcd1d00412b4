package upgrade

import (
	"cmp"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Cluster is what a run knows about its cluster: what is recorded, what is wanted, and what the nodes run.
type Cluster struct {
	// Book calls the activities, and has the recorded spec and the reports of the groups.
	Book *runbook.Runbook
	// Resolved has the record and the wanted spec.
	Resolved versionact.ResolveUpgradeResult
	// Final is the state that every node has after the upgrade.
	Final wire.PinnedStage
	// Observed are the nodes as they were read for the plan.
	Observed []upgradeplan.UpgradeNode
	// Awaited are the machines for which the run has waited while they joined or left. No plan has them, but they can be skipped.
	Awaited []api.MemberStatus
	// NewControlPlanes are the ids of those that this run has added.
	NewControlPlanes []string
	// Ended are wanted groups whose workflows the record names, although their removal has ended them.
	Ended []string
	// Lose names the local volumes that the change may lose.
	Lose live.LossConsent

	// gone are the ids of machines that are known to be deleted, also if their groups still report them.
	gone []string
}

// Targets are the machines that have joined, sorted by name within their groups.
func (c *Cluster) Targets(which func(api.MemberStatus) bool) []wire.UpgradeTarget {
	var out []wire.UpgradeTarget
	for _, name := range c.Book.GroupNames() {
		if !c.IsWanted(name) {
			continue // the group is being removed
		}
		for _, m := range c.Book.Groups[name].Members {
			if !m.Surge && !m.Kept && (m.Phase == api.MemberReady || m.Phase == api.MemberJoined) && !slices.Contains(c.gone, m.ID) &&
				(which == nil || which(m)) {
				out = append(out, runbook.TargetOf(m))
			}
		}
	}
	return out
}

// ControlPlanes are the targets that are control planes.
func (c *Cluster) ControlPlanes() []wire.UpgradeTarget {
	return c.Targets(func(m api.MemberStatus) bool { return m.Role == cluster.RoleControlPlane })
}

// Observe reads what all targets run, and compares their configs with those of a stage unless that is nil. It leaves out
// nodes that have left the cluster.
func (c *Cluster) Observe(ctx workflow.Context, stage *wire.PinnedStage) ([]upgradeplan.UpgradeNode, error) {
	return c.observe(ctx, stage, c.Targets(nil))
}

func (c *Cluster) observe(ctx workflow.Context, stage *wire.PinnedStage, nodes []wire.UpgradeTarget) ([]upgradeplan.UpgradeNode, error) {
	out, err := c.Book.ObserveNodes(ctx, c.Book.Waiting("read the versions of every node", c.Book.Timing().Joined),
		talosact.ObserveNodesInput{Ref: c.Book.Ref(), Nodes: nodes, Stage: stage, Leases: len(c.ControlPlanes()) > 1})
	left := c.forgetDeparted(ctx, unanswered(out.Nodes))
	out.Nodes = slices.DeleteFunc(out.Nodes, func(n upgradeplan.UpgradeNode) bool { return slices.Contains(left, n.Name) })
	former := map[string][]string{}
	for _, g := range c.Resolved.Spec.NodeGroups {
		former[g.Name] = c.FormerMachines(g.Name)
	}
	for i := range out.Nodes {
		out.Nodes[i].Former = slices.Contains(former[out.Nodes[i].Group], out.Nodes[i].Machine)
		out.Nodes[i].Room = c.Resolved.Room[out.Nodes[i].Machine]
	}
	return out.Nodes, err
}

// AnyConfigDiffers reports whether one of some nodes is seen to have another config than a stage gives it.
func (c *Cluster) AnyConfigDiffers(ctx workflow.Context, stage wire.PinnedStage, nodes []upgradeplan.UpgradeNode) (bool, error) {
	seen, err := c.observe(ctx, &stage, c.Targets(func(m api.MemberStatus) bool {
		return slices.ContainsFunc(nodes, func(n upgradeplan.UpgradeNode) bool { return n.Machine == m.ID })
	}))
	return slices.ContainsFunc(seen, func(n upgradeplan.UpgradeNode) bool { return n.Problem == "" && n.ConfigSHA256 != n.WantSHA256 }), err
}

// ObserveFinal reads the nodes for a plan. Only the final configs tell which machines have to be replaced for a patch.
func (c *Cluster) ObserveFinal(ctx workflow.Context) (err error) {
	c.Observed, err = c.Observe(ctx, &c.Final)
	for i, n := range c.Observed {
		c.Observed[i].Former = n.Former || n.Role != cluster.RoleControlPlane && c.NeedsNewMachine(n.Group, n.Machine)
	}
	return err
}

// NeedsNewMachine reports whether a node was seen to lack a setting of its final config that only a new machine gets.
func (c *Cluster) NeedsNewMachine(group, machine string) bool {
	return slices.Contains(c.Resolved.Renewed, group) && len(c.FindObserved(machine).Lacks) > 0
}

// FormerMachines are the ids of the machines of a group that were made of other settings than it is to have.
func (c *Cluster) FormerMachines(group string) []string {
	view := c.Book.Groups[group]
	if view == nil {
		return nil // it has not reported
	}
	var out []string
	now, want := MachineSettings(c.Book.Spec, group), MachineSettings(c.Resolved.Spec, group)
	for _, m := range view.Members {
		// A group without recorded settings has been started with the wanted ones.
		if want != "" && cmp.Or(m.CreatedWith, now, want) != want || slices.Contains(c.Resolved.Former, m.ID) || c.NeedsNewMachine(group, m.ID) {
			out = append(out, m.ID)
		}
	}
	return out
}

// IsLeftOut reports whether a node keeps its versions until its machine is replaced.
func (c *Cluster) IsLeftOut(machine string) bool {
	return upgradeplan.LeavesOut(c.FindObserved(machine), c.Resolved.Pinned.KubernetesVersion)
}

// MachineSettings are the settings of which the machines of a group are made; empty if the spec has no such group.
func MachineSettings(s cluster.Spec, group string) string {
	for _, in := range (runbook.GroupInputs{Spec: s}).All() {
		if in.Group == group {
			return runbook.MachineSettings(in)
		}
	}
	return ""
}

// AddedGroups are the wanted groups without a workflow. They follow from the record alone, so a
// later upgrade can continue.
func (c *Cluster) AddedGroups() []cluster.NodeGroup {
	return slices.DeleteFunc(slices.Clone(c.Resolved.Spec.NodeGroups), c.groupExists)
}

// groupExists reports whether the record names the workflow of a group, and no removal has ended it.
func (c *Cluster) groupExists(g cluster.NodeGroup) bool {
	return slices.Contains(c.Resolved.Record.GroupWorkflows, cluster.GroupID(c.Book.Ref().Name, g.Name)) && !slices.Contains(c.Ended, g.Name)
}

// RestoredGroups are wanted again after their removal had started.
func (c *Cluster) RestoredGroups() []cluster.NodeGroup {
	return slices.DeleteFunc(plan.RemovedGroups(c.Resolved.Spec, c.Book.Spec), func(g cluster.NodeGroup) bool { return !c.groupExists(g) })
}

// RemovedGroups are the names of groups that have a workflow and are not wanted.
func (c *Cluster) RemovedGroups() []string {
	var out []string
	for _, id := range c.Resolved.Record.GroupWorkflows {
		if name := runbook.GroupOf(id); !c.IsWanted(name) {
			out = append(out, name)
		}
	}
	return out
}

// IsWanted reports whether a group belongs to the wanted cluster.
func (c *Cluster) IsWanted(name string) bool {
	return name == cluster.ControlPlaneGroup || runbook.HasGroup(c.Resolved.Spec, name)
}

// ReportingGroups are the workflow ids of the groups that report their members. Groups that are being
// removed are left out, since their workflows may have ended.
func (c *Cluster) ReportingGroups() []string {
	return slices.DeleteFunc(slices.Clone(c.Resolved.Record.GroupWorkflows), func(id string) bool {
		return !c.IsWanted(runbook.GroupOf(id)) || slices.Contains(c.Ended, runbook.GroupOf(id))
	})
}

// withCurrentGroups returns a spec with the groups that the cluster has now: none is added or
// removed while nodes are changed.
func (c *Cluster) withCurrentGroups(s cluster.Spec) cluster.Spec {
	s.NodeGroups = slices.DeleteFunc(slices.Clone(s.NodeGroups), func(g cluster.NodeGroup) bool {
		return !runbook.HasGroup(c.Book.Spec, g.Name) && !c.groupExists(g)
	})
	return upgradeplan.WithRemovedGroups(c.Book.Spec, s)
}

// Uncommitted reports whether the record lacks the wanted spec.
func (c *Cluster) Uncommitted() bool {
	return c.Resolved.Record.SpecDigest != c.Resolved.SpecDigest
}

// UpdateRecord changes the record and reads it again.
func (c *Cluster) UpdateRecord(ctx workflow.Context, summary string, change activities.RecordChange) error {
	change.Ref = c.Book.Ref()
	rec, err := runbook.Call(ctx, &c.Book.Caller, c.Book.Short(summary), runbook.A.Records.UpdateRecord, change)
	if err == nil {
		c.Resolved.Record = rec
	}
	return err
}

// UpdateSettledRecord removes finished entries from the record.
func (c *Cluster) UpdateSettledRecord(ctx workflow.Context, in activities.SettleRecordInput) error {
	in.Ref = c.Book.Ref()
	rec, err := runbook.Call(ctx, &c.Book.Caller, c.Book.Short("update the record"), runbook.A.Records.SettleRecord, in)
	if err == nil {
		c.Resolved.Record = rec
	}
	return err
}

// FindObserved finds a node of the cluster by machine id or name. The result is empty if there is none.
func (c *Cluster) FindObserved(name string) upgradeplan.UpgradeNode {
	for _, n := range c.Observed {
		if n.Machine == name || n.Name == name {
			return n
		}
	}
	return upgradeplan.UpgradeNode{}
}

// identify returns id and name of a machine that was observed or awaited. They are empty for others.
func (c *Cluster) identify(idOrName string) (id, name string) {
	for _, m := range c.Awaited {
		if m.ID == idOrName || m.Name == idOrName {
			return m.ID, m.Name
		}
	}
	n := c.FindObserved(idOrName)
	return n.Machine, n.Name
}

// NameOf returns the name of a machine, or its id if that is not known.
func (c *Cluster) NameOf(machine string) string {
	_, name := c.identify(machine)
	return cmp.Or(name, machine)
}

// ConflictIsFinal has the options for activities that do not repeat a Conflict: the record does not
// change by itself.
func (c *Cluster) ConflictIsFinal(summary string) workflow.ActivityOptions {
	opts := c.Book.Short(summary)
	opts.RetryPolicy.NonRetryableErrorTypes = []string{string(fault.Conflict)}
	return opts
}
