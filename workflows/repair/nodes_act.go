package repair

import (
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// requestTimeout limits requests that another workflow may refuse. The next looks repeat them.
const requestTimeout = time.Minute

// request has the options for such requests.
func (r *nodeRepairs) request(summary string) workflow.ActivityOptions {
	opts := r.Short(summary)
	opts.ScheduleToCloseTimeout = requestTimeout
	return opts
}

// start starts a stopped machine. If the cloud has no room for it, that counts as its start, since a new machine may find some. After any
// other error it is tried again, and the machine stays.
func (r *nodeRepairs) start(ctx workflow.Context, step repairplan.RepairStep) {
	err := runbook.Do(ctx, &r.Caller, r.request("start "+step.Node.Name), runbook.A.Talos.StartStoppedMachine, r.work(ctx, step))
	if err == nil || runbook.KindOf(err) == fault.Capacity {
		r.state = r.state.Started(step, workflow.Now(ctx))
	} else {
		r.state = r.state.NotStarted(step, workflow.Now(ctx), runbook.MessageOf(err))
	}
}

// reboot reboots a worker node. Its lease keeps upgrades away meanwhile. A machine API that gives no answer is asked again by the
// next looks. One that refuses to say what runs there takes no command either, so that machine is replaced, unless it is kept.
func (r *nodeRepairs) reboot(ctx workflow.Context, step repairplan.RepairStep) error {
	work := r.work(ctx, step)
	node, err := r.readNode(ctx, work)
	switch {
	case err != nil:
		return err
	case node.Silent, node.BootID == "" && step.Keep:
		r.state = r.state.Unanswered(step)
		return nil
	case node.BootID == "":
		return r.replace(ctx, step)
	}
	lease := activities.LeaseInput{
		Ref: r.in.Cluster, Group: step.Group, Machine: step.Node.ID, Holder: work.Holder, Reason: "repair: reboot",
		RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID + "-" + step.Node.ID,
	}
	if _, err := runbook.Call(ctx, &r.Caller, r.request("lease of "+step.Node.Name), runbook.A.Groups.LeaseMember, lease); err != nil {
		return err
	}
	// After an error the node may have got the command, so it counts as rebooted, too.
	err = runbook.DoDisruptive(ctx, r.Disruption(plan.ForRepair), r.Waiting("reboot "+step.Node.Name, runbook.RebootTimeout), runbook.A.Talos.RebootNode,
		talosact.RebootInput{NodeWorkInput: work, BootID: node.BootID})
	if err != nil {
		workflow.GetLogger(ctx).Warn("it is not known whether a node reboots", "node", step.Node.Name, "error", runbook.MessageOf(err))
	}
	r.state = r.state.Rebooted(step, workflow.Now(ctx))
	r.hold(ctx, step)
	lease.Release = true
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	// Without an answer the lease lasts until this workflow ends.
	_, _ = runbook.Call(detached, &r.Caller, r.Short("return the lease of "+step.Node.Name), runbook.A.Groups.LeaseMember, lease)
	return nil
}

// readNode reads what the machine API of a node says.
func (r *nodeRepairs) readNode(ctx workflow.Context, work activities.NodeWorkInput) (upgradeplan.UpgradeNode, error) {
	out, err := runbook.Call(ctx, &r.Caller, r.request("ask the machine API of "+work.Target.Node.Name), runbook.A.Talos.ObserveNodes,
		talosact.ObserveNodesInput{Ref: r.in.Cluster, Nodes: []wire.UpgradeTarget{work.Target}})
	if err == nil && len(out.Nodes) != 1 {
		err = runbook.Fail(fault.Internal, "%d nodes were read instead of 1", len(out.Nodes))
	}
	if err != nil {
		return upgradeplan.UpgradeNode{}, err
	}
	return out.Nodes[0], nil
}

// hold keeps the autoscaler from removing a node that is under repair. Without it both may act, and the group makes sure
// that the node is removed once.
func (r *nodeRepairs) hold(ctx workflow.Context, step repairplan.RepairStep) {
	err := runbook.DoDisruptive(ctx, r.Disruption(plan.ForRepair), r.request("keep the autoscaler from removing "+step.Node.Name), runbook.A.Kube.HoldNode,
		kubeact.HoldNodeInput{NodeWorkInput: r.work(ctx, step)})
	if err == nil {
		r.state = r.state.Holding(step)
	}
}

// replace has the group add a machine, and delete the old one when the new one is ready. On a pool without a free machine, a node whose
// own machine answers is reinstalled in place.
func (r *nodeRepairs) replace(ctx workflow.Context, step repairplan.RepairStep) (err error) {
	var source cloudact.ReplacementSource
	if r.pool {
		if source, err = runbook.PrepareReplacement(ctx, &r.Caller, r.in.Cluster, step.Group, r.work(ctx, step).Target.Node); err != nil {
			return err
		}
	}
	out, err := runbook.CallDisruptive(ctx, r.Disruption(plan.ForRepair), r.request("replace "+step.Node.Name),
		runbook.A.Groups.ReplaceMember, temporalact.ReplaceInput{
			Ref: r.in.Cluster, Group: step.Group, Machine: step.Node.ID, RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID, InPlace: source.InPlace,
		})
	if runbook.ReasonOf(err) == fault.LocalVolumes { // the node has one that its spec lacks
		r.state = r.state.Failed(step, workflow.Now(ctx), runbook.MessageOf(err))
		return nil
	}
	if err != nil || out.By == "" { // it is removed already
		return err
	}
	r.state = r.state.Replacing(step, workflow.Now(ctx), out.By)
	r.hold(ctx, step)
	return nil
}

// ask finds out whether the machine API of a control plane answers.
func (r *nodeRepairs) ask(ctx workflow.Context, step repairplan.RepairStep) error {
	node, err := r.readNode(ctx, r.work(ctx, step))
	switch {
	case err != nil:
		return err
	case node.Silent, step.Node.Gone && node.Problem != "": // another machine may have its address
		r.state = r.state.Unanswered(step)
	default:
		r.state = r.state.Answering(step)
	}
	return nil
}

// meant names a node in a request for its replacement. A name without the machine id may be that of a later node by then.
func (r *nodeRepairs) meant(n repairplan.RepairNode) string {
	if cluster.GeneratedFor(n.Name, r.in.Cluster.Name, n.ID) {
		return n.Name
	}
	return n.ID
}

// replaceControlPlane runs ReplaceNode for a control plane that is lost. It takes the member out of etcd only while the others
// have quorum.
func (r *nodeRepairs) replaceControlPlane(ctx workflow.Context, step repairplan.RepairStep) error {
	if step.Delegate {
		return r.delegate(ctx, step)
	}
	// It continues when this workflow is terminated: it may not stop between etcd and the machine.
	err := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
		WorkflowID:            cluster.LifecycleID(r.in.Cluster.Name),
		WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_ABANDON,
		StaticSummary:         "replace the lost control plane " + step.Node.Name,
	}), api.TypeReplaceNode, api.ReplaceNodeInput{Cluster: r.in.Cluster.Name, Node: r.meant(step.Node)}).Get(ctx, nil)
	if err == nil || temporal.IsWorkflowExecutionAlreadyStartedError(err) || ctx.Err() != nil {
		return err
	}
	r.state = r.state.Failed(step, workflow.Now(ctx), runbook.MessageOf(err))
	return nil
}

// delegate asks the change that holds the lock, and only waits, to replace a control plane. It counts as an attempt: the node is gone
// at a later look, or the change has failed or refused.
func (r *nodeRepairs) delegate(ctx workflow.Context, step repairplan.RepairStep) error {
	name := r.in.Cluster.Name
	req := api.UpgradeRequest{Node: r.meant(step.Node), By: api.TypeRepairNodes}
	err := workflow.SignalExternalWorkflow(ctx, cluster.LifecycleID(name), "", api.SignalReplaceNode, req).Get(ctx, nil)
	if err == nil {
		r.state = r.state.Failed(step, workflow.Now(ctx), "they were requested from the waiting change, whose notes show the cause")
	}
	return err
}
