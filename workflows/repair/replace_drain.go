package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// drainIfWritable fails if etcd cannot spare the old control plane or it has local volumes, and otherwise drains it.
// While etcd has an alarm, the Kubernetes API can neither cordon nor evict: then the drain is postponed until the removal of the
// member has ended the alarm.
func (p *replacement) drainIfWritable(ctx workflow.Context, x *runbook.Disruption, in etcdact.RemoveEtcdMemberInput) (postponed bool, err error) {
	if m, _ := p.FindMember(p.old.MachineID); p.isMember && !m.HasNoMachine() {
		in.Volumes = p.volumeCheck(m)
	}
	etcd, err := runbook.Call(ctx, &p.Caller, p.Waiting("check that etcd can spare "+in.Name, p.Timing().Bootstrap), runbook.A.Etcd.PrepareEtcdRemoval, in)
	if p.surplus = etcd.Surplus; err != nil || etcd.ReadOnly {
		return etcd.ReadOnly, err
	}
	return false, p.drainControlPlane(ctx, x, in.Nodes)
}

// drainControlPlane evicts the pods of the old control plane if its node is ready. Otherwise it serves none, and a budget must not
// keep etcd short of a member. It is not drained either while too few others answer for etcd to let it go.
func (p *replacement) drainControlPlane(ctx workflow.Context, x *runbook.Disruption, nodes []wire.UpgradeTarget) error {
	m, _ := p.FindMember(p.old.MachineID)
	if !p.isMember || !runbook.Ready(m) {
		return nil
	}
	seen, err := p.ObserveNodes(ctx, p.Short("read the state of the control planes"),
		talosact.ObserveNodesInput{Ref: p.Ref(), Nodes: nodes, Leases: true})
	if err != nil {
		return err
	}
	serves := slices.ContainsFunc(seen.Nodes, func(n upgradeplan.UpgradeNode) bool { return n.Machine == m.ID && n.NodeReady })
	leads := slices.ContainsFunc(seen.Nodes, func(n upgradeplan.UpgradeNode) bool { return n.Machine == m.ID && n.Works() && n.HoldsLease })
	others := slices.DeleteFunc(seen.Nodes, func(n upgradeplan.UpgradeNode) bool { return n.Machine == m.ID || n.Problem != "" || n.LeftEtcd })
	if !serves || len(others) < plan.Quorum(len(nodes)) {
		return nil
	}
	if leads {
		if err := p.handOver(ctx, x, nodes, others); err != nil {
			return err
		}
	}
	kube, machines := wire.KubeTarget{Ref: p.Ref()}, []string{m.ProviderID}
	if m.ProviderID == "" {
		machines = nil
	}
	p.cordoned = true
	if _, err := runbook.CallDisruptive(ctx, x, p.Short("cordon "+m.Name), runbook.A.Kube.CordonNode,
		kubeact.CordonNodeInput{Kube: kube, Name: m.Name, Machines: machines, Removal: true, Volumes: p.volumeCheck(m)}); err != nil {
		return err
	}
	_, err = runbook.CallDisruptive(ctx, x, p.Waiting("drain "+m.Name, p.Timing().Drain), runbook.A.Kube.DrainNode,
		kubeact.DrainNodeInput{Kube: kube, Name: m.Name, Machines: machines, Group: p.group, Volumes: p.volumeCheck(m)})
	return err
}

// volumeCheck is the check of the old control plane for local volumes.
func (p *replacement) volumeCheck(m api.MemberStatus) *activities.VolumeCheck {
	return &activities.VolumeCheck{
		Group: p.group, Lose: p.in.Lose, Command: remedy.Replace(p.in.Cluster, p.record.UniqueName(p.group, p.old)),
		Address: m.Address, Joined: m.Phase == api.MemberReady, Removal: true,
	}
}

// handOver keeps a leader whose work the others that answer cannot take over. Its replacement would be like them, and with a newer etcd on
// all members, none could be rolled back.
func (p *replacement) handOver(ctx workflow.Context, x *runbook.Disruption, nodes []wire.UpgradeTarget, others []upgradeplan.UpgradeNode) error {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(t wire.UpgradeTarget) bool {
		return t.Node.Name != p.old.Name && !slices.ContainsFunc(others, func(n upgradeplan.UpgradeNode) bool { return n.Name == t.Node.Name })
	})
	err := x.HandOverLeases(ctx, kubeact.HandOverInput{Ref: p.Ref(), Nodes: nodes, Leaving: p.old.Name})
	if runbook.KindOf(err) == fault.NotYet {
		return runbook.Fail(fault.Unsafe, "%s. Before you replace it, correct the spec or roll back the other control planes", runbook.MessageOf(err))
	}
	return err
}

// uncordon lets a control plane that stays run pods again, also after a cancellation.
func (p *replacement) uncordon(ctx workflow.Context) {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	opts := p.Short("uncordon " + p.old.Name)
	opts.ScheduleToCloseTimeout = requestTimeout
	_, err := runbook.Call(detached, &p.Caller, opts, runbook.A.Drift.RestoreNodes, drift.RestoreNodesInput{Ref: p.Ref(), Uncordon: []string{p.old.Name}})
	if err != nil {
		p.Note(detached, "%s may still be cordoned: %s", p.old.Name, runbook.MessageOf(err))
	}
}
