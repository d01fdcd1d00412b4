package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// add asks the group for a control plane, or to try one again, and waits until it votes in etcd and its node is
// ready. The record names it before it can vote, so that a restore of etcd knows all members.
func (m *membership) add(ctx workflow.Context, key, zone string) error {
	if !m.Book.Spec.AddsControlPlanes() {
		return runbook.Fail(fault.Unsafe, "%s", plan.OnlyByRestore(m.Book.Ref().Name))
	}
	out, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Short("ask for a control plane"), runbook.A.Groups.JoinControlPlane,
		temporalact.JoinInput{Ref: m.Book.Ref(), Key: key, Zone: zone})
	if err != nil {
		return err
	}
	m.joined++
	member, err := m.await(ctx, out.By, runbook.Runs)
	if err != nil {
		return err
	}
	if err := m.admit(ctx, member); err != nil {
		return err
	}
	wait := func(ctx workflow.Context, s api.MemberStatus) error {
		return m.Book.WaitMachineAPI(ctx, runbook.TargetOf(s))
	}
	if member, err = m.members().AwaitBoot(ctx, member, wait, m.replaceSilent); err != nil {
		return err
	}
	if _, err := m.members().WaitVoters(ctx, upgrade.StableTime(*m.Strategy)); err != nil {
		return err
	}
	if member, err = m.await(ctx, member.Name, runbook.Ready); err != nil {
		return err
	}
	if err = m.members().WaitWorking(ctx, member); err == nil {
		m.State.ChangedNodes.Note(api.NodeAdded, member.ID)
	}
	return err
}

// admit notes a new control plane, and adds it to the endpoint and the record.
func (m *membership) admit(ctx workflow.Context, member api.MemberStatus) error {
	m.Cluster.NewControlPlanes = append(m.Cluster.NewControlPlanes, member.ID)
	return m.publish(ctx, m.members())
}

func (m *membership) replaceSilent(ctx workflow.Context, silent api.MemberStatus) (api.MemberStatus, error) {
	member, err := m.members().ReplaceSilent(ctx, silent, true)
	if err != nil {
		return member, err
	}
	return member, m.admit(ctx, member)
}

// await waits until ok is true for a new control plane. A cancelled run does not wait for a group that creates
// nothing.
func (m *membership) await(ctx workflow.Context, name string, ok func(api.MemberStatus) bool) (api.MemberStatus, error) {
	group := m.Book.Group(cluster.ControlPlaneGroup)
	member, err := m.members().Await(ctx, name, func(s api.MemberStatus) bool {
		return ok(s) || m.Book.Cancelled() && group.Blocked+group.Paused != ""
	})
	if err == nil && !ok(member) {
		err = runbook.Fail(fault.Conflict, "%s is not ready, and its group creates no machine: %s", name, cmp.Or(group.Blocked, group.Paused))
	}
	return member, err
}

// remove takes a control plane out of the endpoint and of etcd, and then deletes its machine and its Node object.
func (m *membership) remove(ctx workflow.Context, x *runbook.Disruption, id string) error {
	member, _ := m.Book.FindMember(id)
	former := slices.Contains(m.Cluster.FormerMachines(cluster.ControlPlaneGroup), id)
	serves := member.Phase == api.MemberReady
	if serves {
		if err := m.relieve(ctx, x, member); err != nil {
			return err
		}
	}
	// Even if its node is not ready, it may be a healthy member of etcd, and one of two then has to agree to leave.
	leaves := func(these runbook.ControlPlanes) error {
		in := etcdact.RemoveEtcdMemberInput{Ref: m.Book.Ref(), Nodes: these.Targets(), Name: member.Name, Alive: true}
		if !member.HasNoMachine() && len(these.Without) == 0 {
			in.Volumes = m.drains.volumeCheck(cluster.ControlPlaneGroup) // one that is not drained has had no check yet
		}
		return these.RemoveFromEtcd(ctx, x, "remove "+member.Name+" from etcd", id, in)
	}
	all := m.members()
	all.NeedsHealthy = serves && !m.Cluster.FindObserved(id).LeftEtcd
	if err := leaves(all); err != nil {
		return err
	}
	rest := m.members(id)
	if err := m.publish(ctx, rest); err != nil {
		return err
	}
	if _, err := runbook.CallDisruptive(ctx, x, m.Book.Short("delete "+member.Name), runbook.A.Groups.LeaveControlPlane,
		temporalact.LeaveInput{Ref: m.Book.Ref(), Machine: id, OutOfEtcd: true}); err != nil {
		return err
	}
	if err := runbook.Do(ctx, &m.Book.Caller, m.Book.Waiting("wait until "+member.Name+" is deleted", m.Book.Timing().Delete),
		runbook.A.Groups.WaitReplaced,
		temporalact.ReplaceInput{Ref: m.Book.Ref(), Group: cluster.ControlPlaneGroup, Machine: id}); err != nil {
		return err
	}
	if !serves && member.CloudID != "" {
		// It had not joined in time, and may have done so just before it was deleted.
		if err := leaves(rest); err != nil {
			return err
		}
	}
	m.State.ChangedNodes.Note(api.NodeRemoved, id)
	if former && !slices.Contains(m.State.Upgraded, id) {
		m.State.Upgraded = append(m.State.Upgraded, id)
	}
	return rest.DeleteNodeObject(ctx, runbook.AddressOf(member))
}

// relieve drains a control plane and hands over its leadership, once etcd and the API servers of the others can do
// without it.
func (m *membership) relieve(ctx workflow.Context, x *runbook.Disruption, member api.MemberStatus) error {
	gate := etcdact.EtcdGateInput{Ref: m.Book.Ref(), Nodes: m.members().Targets(), Leaving: member.Name, Permanently: true}
	if _, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Waiting("etcd gate", m.Book.Timing().Bootstrap),
		runbook.A.Etcd.WaitEtcdGate, gate); err != nil {
		return err
	}
	if err := x.HandOverLeases(ctx, kubeact.HandOverInput{Ref: gate.Ref, Nodes: gate.Nodes, Leaving: member.Name}); err != nil {
		return err
	}
	var machines []string
	if member.ProviderID != "" {
		machines = []string{member.ProviderID}
	}
	if _, err := m.drains.cordon(ctx, x, cluster.ControlPlaneGroup, member.Name, machines); err != nil {
		return err
	}
	if err := m.drains.forGood(ctx, x, cluster.ControlPlaneGroup, member.Name, machines); err != nil {
		return err
	}
	if !member.Ready() {
		return nil // it may not answer
	}
	return runbook.Do(ctx, &m.Book.Caller, m.Book.Waiting("move etcd leadership", m.Book.Timing().Bootstrap), runbook.A.Etcd.ForfeitLeadership, gate)
}

// publish makes the endpoint forward to these control planes, and records them.
func (m *membership) publish(ctx workflow.Context, these runbook.ControlPlanes) error {
	if err := these.SyncEndpoint(ctx); err != nil {
		return err
	}
	rec, err := these.Record(ctx)
	if err == nil {
		m.Cluster.Resolved.Record = rec
	}
	return err
}

// awaitLoadBalancer waits until people have changed their own load balancer. New control planes serve by then, and
// those that will leave still do.
func (m *membership) awaitLoadBalancer(ctx workflow.Context, to []plan.ControlPlane) error {
	host := m.Book.Spec.Endpoint.Address
	if host == "" || m.Book.Spec.Endpoint.VIP != "" {
		return nil
	}
	var ids, all, added, removed []string
	for _, s := range m.members().Members() {
		text := fmt.Sprintf("%s (%s)", cmp.Or(s.Private, s.Address), s.Name)
		if !slices.ContainsFunc(to, func(c plan.ControlPlane) bool { return c.ID == s.ID }) {
			removed = append(removed, text)
			continue
		}
		if ids, all = append(ids, s.ID), append(all, text); !slices.Contains(m.forwards, s.ID) {
			added = append(added, text)
		}
	}
	if len(added) == 0 && len(ids) == len(m.forwards) {
		return nil
	}
	what := "your load balancer " + host + " has to forward port 6443 to " + strings.Join(all, ", ")
	if len(added) > 0 {
		what += "; add " + strings.Join(added, ", ")
	}
	if len(removed) > 0 {
		what += "; remove " + strings.Join(removed, ", ")
	}
	seen := m.Book.Resumed
	m.Book.Blocked = fmt.Sprintf("%s — then %s, or cancel", what, remedy.SendSignal(api.SignalResume))
	m.control.Page(ctx)
	err := workflow.Await(ctx, func() bool { return m.Book.Resumed > seen })
	if m.Book.Blocked = ""; err == nil {
		m.forwards = ids
	}
	m.control.Page(ctx)
	return err
}

// forwardsBefore are the control planes to which a load balancer of people's own forwards when the run begins. If
// the record has more or fewer than its number, an earlier run was stopped, and it is not known.
func (m *membership) forwardsBefore() []string {
	out := []string{}
	if had := m.Cluster.Resolved.Record.ControlPlanes; len(had) == m.Book.Spec.ControlPlane.Replicas {
		for _, n := range had {
			out = append(out, n.MachineID)
		}
	}
	return out
}
