package repair

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// drainIfWritable fails if etcd cannot spare the old control plane, and otherwise drains it. While etcd has an alarm, the Kubernetes API can neither
// cordon nor evict: then the drain is postponed until the removal of the member has ended the alarm.
func (p *replacement) drainIfWritable(ctx workflow.Context, x *runbook.Disruption, in activities.RemoveEtcdMemberInput) (postponed bool, err error) {
	if runbook.Since(ctx, runbook.Release2) {
		etcd, err := runbook.Call(ctx, &p.Caller, p.Waiting("check that etcd can spare "+in.Name, p.Timing().Bootstrap), runbook.AEtcd.PrepareEtcdRemoval, in)
		if err != nil || etcd.ReadOnly {
			return etcd.ReadOnly, err
		}
	}
	return false, p.drainControlPlane(ctx, x, in.Nodes)
}

// drainControlPlane evicts the pods of the old control plane if its node is ready. Otherwise it serves none, and a budget must not
// keep etcd short of a member. It is not drained either while too few others answer for etcd to let it go.
func (p *replacement) drainControlPlane(ctx workflow.Context, x *runbook.Disruption, nodes []wire.UpgradeTarget) error {
	m, _ := p.FindMember(p.old.MachineID)
	if !p.isMember || !runbook.Ready(m) || !runbook.Since(ctx, runbook.Release1) {
		return nil
	}
	seen, err := p.ObserveNodes(ctx, p.Short("read the state of the control planes"), activities.ObserveNodesInput{Ref: p.Ref(), Nodes: nodes})
	if err != nil {
		return err
	}
	serves := slices.ContainsFunc(seen.Nodes, func(n plan.UpgradeNode) bool { return n.Machine == m.ID && n.NodeReady })
	others := slices.DeleteFunc(seen.Nodes, func(n plan.UpgradeNode) bool { return n.Machine == m.ID || n.Problem != "" || n.LeftEtcd })
	if !serves || len(others) < plan.Quorum(len(nodes)) {
		return nil
	}
	kube, machines := wire.KubeTarget{Ref: p.Ref()}, []string{m.ProviderID}
	if m.ProviderID == "" {
		machines = nil
	}
	p.cordoned = true
	if _, err := runbook.CallDisruptive(ctx, x, p.Short("cordon "+m.Name), runbook.AKube.CordonNode,
		activities.CordonNodeInput{Kube: kube, Name: m.Name, Machines: machines, Removal: true}); err != nil {
		return err
	}
	_, err = runbook.CallDisruptive(ctx, x, p.Waiting("drain "+m.Name, p.Timing().Drain), runbook.AKube.DrainNode,
		activities.DrainNodeInput{Kube: kube, Name: m.Name, Machines: machines, Group: p.group})
	return err
}

// uncordon lets a control plane that stays run pods again, also after a cancellation.
func (p *replacement) uncordon(ctx workflow.Context) {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	opts := p.Short("uncordon " + p.old.Name)
	opts.ScheduleToCloseTimeout = requestTimeout
	_, err := runbook.Call(detached, &p.Caller, opts, runbook.ADrift.RestoreNodes, drift.RestoreNodesInput{Ref: p.Ref(), Uncordon: []string{p.old.Name}})
	if err != nil {
		p.Note(detached, "%s may still be cordoned: %s", p.old.Name, runbook.MessageOf(err))
	}
}
