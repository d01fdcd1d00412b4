package apply

import (
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of an upgrade that change which control planes there are.
const (
	stepGrow    = "add control planes"
	stepReplace = "replace and remove control planes"
)

// membership brings the control planes to the wanted number and settings, one after the other.
type membership struct {
	*scope
	drains *drains
	// hasFile says that the change comes with a whole spec.
	hasFile bool

	// joined counts the machines that this run has asked for. changed says that control planes have changed since the
	// nodes were read.
	joined  int
	changed bool
	// forwards are the machine ids of the control planes to which a load balancer of people's own forwards.
	forwards []string
	// surplus are the machine ids of those that the change removes. They are known only if its plan has an unreachable node.
	surplus []string
}

// controlPlaneStates describes the control planes by the last reports of their group.
func (m *membership) controlPlaneStates() []plan.ControlPlane {
	former := m.Cluster.FormerMachines(cluster.ControlPlaneGroup)
	// What the cloud says of a new machine is no reason to replace it again. It may have been added before its patches were recorded.
	former = slices.DeleteFunc(former, func(id string) bool {
		return slices.Contains(m.Cluster.NewControlPlanes, id) && !m.Cluster.NeedsNewMachine(cluster.ControlPlaneGroup, id)
	})
	if !m.Book.Spec.AddsControlPlanes() { // its group gets the settings for the next restore, which the last comparison names
		former = nil
	}
	var out []plan.ControlPlane
	for _, s := range m.Book.Group(cluster.ControlPlaneGroup).Members {
		if !s.Counted() {
			continue
		}
		c := plan.ControlPlane{
			ID: s.ID, State: plan.ControlPlaneJoins, Former: slices.Contains(former, s.ID), NotReady: !s.Ready(), Since: s.Since,
			Leader: m.Cluster.FindObserved(s.ID).Leader, LeftEtcd: m.Cluster.FindObserved(s.ID).LeftEtcd, Room: m.Cluster.Resolved.Room[s.ID],
		}
		c.NotReady = c.NotReady || c.Former && m.IsWorse(s.ID) // a fix proves itself on that one
		switch s.Phase {
		case api.MemberReady:
			c.State = plan.ControlPlaneServes
		case api.MemberFailed:
			c.State = plan.ControlPlaneFailed
		}
		out = append(out, c)
	}
	return out
}

// wantedControlPlanes is how many control planes there have to be. Without a file these are no fewer than
// exist, since a run that was stopped may have left more than the record says.
func (m *membership) wantedControlPlanes(all []plan.ControlPlane) int {
	want := m.Cluster.Resolved.Spec.ControlPlane.Replicas
	if !m.hasFile {
		want = plan.ControlPlanesToKeep(all, want)
	}
	return want
}

// lacksControlPlanes reports whether control planes have to be added before nodes are changed. They wait while the record has
// the wrong Talos or a harmful config, except for a third one, without which no stage can begin.
func (m *membership) lacksControlPlanes(ctx workflow.Context) bool {
	all := m.controlPlaneStates()
	have, want := len(all), m.wantedControlPlanes(all)
	some := have > 0 && want > 0 && (have < want || m.Book.Spec.ControlPlane.Replicas < m.Cluster.Resolved.Spec.ControlPlane.Replicas)
	urgent := have == 2 && len(m.PlanProgress.Plan.Stages) > 0 && !m.hasFailedAdditions(ctx)
	return some && (urgent || !m.awaitsTalos() && !m.fixesFirst())
}

// changesControlPlanes reports whether there are more or fewer control planes than wanted, or one with former
// settings. A broken one is the business of ReplaceNode.
func (m *membership) changesControlPlanes() bool {
	all := m.controlPlaneStates()
	want := m.wantedControlPlanes(all)
	return len(all) > 0 && want > 0 && (len(all) != want || slices.ContainsFunc(all, func(c plan.ControlPlane) bool { return c.Former }))
}

// controlPlanesLeft says for people how the control planes differ from the wanted ones; empty if they do not.
func (m *membership) controlPlanesLeft() string {
	if !m.changesControlPlanes() {
		return ""
	}
	all := m.controlPlaneStates()
	serve, want := 0, m.wantedControlPlanes(all)
	var former []string
	for _, c := range all {
		if c.State == plan.ControlPlaneServes {
			serve++
		}
		if s, _ := m.Book.FindMember(c.ID); c.Former {
			former = append(former, s.Name)
		}
	}
	out := fmt.Sprintf("%d instead of %d", serve, want)
	if serve == want {
		out = fmt.Sprint(serve)
	}
	if serve == 2 {
		out += ", and etcd needs both"
	}
	if len(former) > 0 {
		out += ", with outdated settings " + strings.Join(former, ", ")
	}
	return out
}

// pending reports whether control planes have to be added, replaced or removed.
func (m *membership) pending() bool {
	if m.forwards == nil { // before the record changes
		m.forwards = m.forwardsBefore()
	}
	return m.changesControlPlanes()
}

// replacesFirst reports whether control planes have to be replaced before other machines are, and before anything is removed.
func (m *membership) replacesFirst(workflow.Context) bool {
	some := m.changesControlPlanes() && slices.ContainsFunc(m.controlPlaneStates(), func(c plan.ControlPlane) bool { return c.Former })
	return some && m.pending() && !m.awaitsTalos()
}

// grow adds the missing control planes. It comes before the stages: with three control planes they cause no outage.
func (m *membership) grow(ctx workflow.Context) error {
	if err := m.recordSettings(ctx); err != nil {
		return err
	}
	return m.change(ctx, stepGrow)
}

// recordSettings records of what control planes are made, so that new ones are made of the wanted settings. Their
// number is recorded with the rest, after the last has joined: a group that starts again creates as many as the
// record says.
func (m *membership) recordSettings(ctx workflow.Context) error {
	spec, differs := m.wantedMachines()
	if !differs {
		return nil
	}
	if err := m.awaitFirstAdmission(ctx); err != nil {
		return err
	}
	stage, err := m.pinMachines(ctx, spec)
	if err != nil {
		return err
	}
	m.State.Begun = true
	return m.stages.CommitAndApply(ctx, &stage)
}

// finish replaces and removes control planes, after the wanted spec has been recorded.
func (m *membership) finish(ctx workflow.Context) error { return m.change(ctx, stepReplace) }

// change does one step after the other until the control planes are as wanted, or until none is missing. A
// cancellation ends it between two steps, but not while etcd has two members: it would need both.
func (m *membership) change(ctx workflow.Context, step string) error {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	want := 0
	for begun := false; ; begun = true {
		all, err := m.read(detached)
		if err != nil {
			return err
		}
		if !begun {
			want = m.wantedControlPlanes(all)
		}
		next, id := plan.NextControlPlane(all, want)
		replaces := next == plan.RemoveControlPlane || next == plan.AddControlPlane && len(all) >= want
		if err := awaitEarlierTurns(ctx, m.scope, all, step != stepGrow && replaces); err != nil {
			return err
		}
		if next == plan.ControlPlanesDone || replaces && step == stepGrow {
			return m.awaitLoadBalancer(ctx, staying(all, want))
		}
		what := m.describe(next, id, all, want)
		x := m.disruption(len(all), what)
		if err := x.AwaitAdmission(ctx); err != nil {
			return err
		}
		if !begun {
			if err := m.prepare(ctx, next); err != nil {
				return err
			}
		}
		m.changed = true
		m.Book.SetDetail(ctx, step, "%s", what)
		switch next {
		case plan.AddControlPlane:
			key := fmt.Sprintf("%s-%d", workflow.GetInfo(ctx).OriginalRunID, m.joined)
			err = m.addOrReinstall(ctx, detached, x, key, all, want)
		case plan.FinishControlPlane:
			err = m.add(detached, id, "")
		case plan.RemoveControlPlane:
			if err = m.awaitLoadBalancer(ctx, staying(all, want)); err == nil {
				err = x.Run(ctx, func() error { return m.remove(detached, x, id) })
			}
		}
		if err != nil {
			return runbook.Failed(what, err)
		}
	}
}

// describe names a step for people. The text of each is another one, since approvals refer to it.
func (m *membership) describe(next plan.ControlPlaneStep, id string, all []plan.ControlPlane, want int) string {
	if next == plan.AddControlPlane && len(all) < want {
		return fmt.Sprintf("add control plane %d of %d", len(all)+1, want)
	}
	verb := string(next)
	if next == plan.AddControlPlane {
		id, verb = plan.ControlPlaneToRemove(all), "add a control plane in place of"
		if reinstallsPlane(m.Cluster, all, want) {
			verb = "reinstall"
		}
	}
	member, _ := m.Book.FindMember(id)
	return verb + " " + member.Name
}

// read asks the group for its members, and locates them.
func (m *membership) read(ctx workflow.Context) ([]plan.ControlPlane, error) {
	if err := m.Book.AskGroups(ctx, []string{cluster.GroupID(m.Book.Ref().Name, cluster.ControlPlaneGroup)}); err != nil {
		return nil, err
	}
	all := m.controlPlaneStates()
	return all, locate(ctx, m, all)
}

// locate adds what else decides which control plane leaves: its link, and its zone if they are in several. One whose machine API is silent
// counts as not ready, since no other could leave etcd before it.
func locate(ctx workflow.Context, m *membership, all []plan.ControlPlane) error {
	for i, c := range all {
		all[i].NotReady = c.NotReady || m.Cluster.FindObserved(c.ID).Problem != "" && runbook.Since(ctx, runbook.Release3)
	}
	if len(all) > m.wantedControlPlanes(all) {
		if err := readVIPs(ctx, m.Book, all); err != nil {
			return err
		}
	}
	if len(m.Cluster.Resolved.Spec.ControlPlane.Zones) < 2 {
		return nil
	}
	machines, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Short("find the zones of control planes"), runbook.A.Cloud.ListMachines,
		cloudact.ListMachinesInput{Cloud: m.Book.Spec.Cloud, Owner: cloud.Owner{Cluster: m.Book.Ref(), Group: cluster.ControlPlaneGroup}})
	for i := range all {
		for _, machine := range machines {
			if machine.Ref.ID == all[i].ID {
				all[i].Zone = machine.Zone
			}
		}
	}
	return err
}

// readVIPs sets LacksVIP, so that the control planes that stay can serve the endpoint.
func readVIPs(ctx workflow.Context, book *runbook.Runbook, all []plan.ControlPlane) error {
	if book.Spec.Endpoint.VIP == "" {
		return nil
	}
	for i, c := range all {
		if c.NotReady { // it goes first in any case
			continue
		}
		member, _ := book.FindMember(c.ID)
		faults, err := runbook.Call(ctx, &book.Caller, book.Short("check the link of "+member.Name), runbook.A.Cloud.FindMachineFaults,
			cloudact.FindMachineFaultsInput{Ref: book.Ref(), Cloud: book.Spec.Cloud, Node: member.Name})
		if err != nil {
			return err
		}
		all[i].LacksVIP = slices.ContainsFunc(faults, func(f live.MachineFault) bool { return f.Kind == live.FaultVIP })
	}
	return nil
}

// staying are the control planes that are left when there are no more than wanted.
func staying(all []plan.ControlPlane, want int) []plan.ControlPlane {
	all = slices.Clone(all)
	for len(all) > max(want, 1) {
		id := plan.ControlPlaneToRemove(all)
		all = slices.DeleteFunc(all, func(c plan.ControlPlane) bool { return c.ID == id })
	}
	return all
}

// disruption is the next change of so many control planes.
func (m *membership) disruption(have int, what string) *runbook.Disruption {
	switch {
	case have == 2:
		return m.Book.Disruption(plan.ForQuorum)
	case m.Strategy.Approve == upgradeplan.ApproveStage:
		return m.control.Disruption("control planes", "other control planes")
	}
	return m.control.Disruption(what, what)
}

// awaitFirstAdmission waits until the next change may begin, before the settings of new control planes are recorded.
func (m *membership) awaitFirstAdmission(ctx workflow.Context) error {
	if !m.control.MayDelayNodes() {
		return nil
	}
	all, err := m.read(ctx)
	want := m.wantedControlPlanes(all)
	next, id := plan.NextControlPlane(all, want)
	if err != nil || next == plan.ControlPlanesDone {
		return err
	}
	return m.disruption(len(all), m.describe(next, id, all, want)).AwaitAdmission(ctx)
}

// prepare stores a snapshot before the first change. New members need an etcd whose members are all healthy.
func (m *membership) prepare(ctx workflow.Context, next plan.ControlPlaneStep) error {
	if next == plan.AddControlPlane {
		if _, err := m.members().WaitVoters(ctx, 0); err != nil {
			return err
		}
	}
	if err := m.stages.SaveEtcd(ctx); err != nil {
		return err
	}
	m.State.Begun = true
	return nil
}

func (m *membership) members(without ...string) runbook.ControlPlanes {
	return runbook.ControlPlanes{Runbook: m.Book, Without: without}
}

// wantedMachines returns the recorded spec with the wanted flavor, disk and placement of control planes, and whether they differ from the recorded ones.
func (s *scope) wantedMachines() (spec cluster.Spec, differs bool) {
	spec, want := s.Book.Spec, s.Cluster.Resolved.Spec.ControlPlane
	cp := &spec.ControlPlane
	cp.Flavor, cp.DiskGiB, cp.Zone, cp.Zones, cp.AntiAffinity = want.Flavor, want.DiskGiB, want.Zone, want.Zones, want.AntiAffinity
	return spec, !api.Equal(spec.ControlPlane, s.Book.Spec.ControlPlane)
}

// pinMachines renders a spec with the recorded versions.
func (s *scope) pinMachines(ctx workflow.Context, spec cluster.Spec) (wire.PinnedStage, error) {
	return runbook.Call(ctx, &s.Book.Caller, s.Book.Short("render the configs of control planes"), runbook.A.Versions.FreezeLeg,
		versionact.PinStageInput{Ref: s.Book.Ref(), Spec: spec, To: activities.VersionsOf(s.Cluster.Resolved.Record.Pinned)})
}
