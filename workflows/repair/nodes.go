package repair

import (
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// longestPause is the time between two looks at the nodes, unless the worker reads them more often anyway.
const longestPause = time.Minute

// RepairNodes repairs nodes that stay not ready: repairplan.NextRepair decides. Its id is a lock, so that one node of a cluster
// is under repair at a time, also if it is started twice. It ends when all nodes are well, or the cluster is deleted.
func RepairNodes(ctx workflow.Context, in api.RepairNodesInput) (api.RepairNodesResult, error) {
	out := api.RepairNodesResult{Cluster: in.Cluster}
	if err := runbook.CheckID(ctx, cluster.RepairID(in.Cluster.Name), api.TypeRepairNodes); err != nil {
		return out, err
	}
	if err := runbook.RefuseByHand(ctx, "A node group starts it while one of its nodes is not ready"); err != nil {
		return out, err
	}
	r := &nodeRepairs{in: in, status: api.RepairStatus{Cluster: in.Cluster}}
	r.CloudContext.Timing = in.Timing
	if in.State != nil {
		r.state = *in.State
	}
	r.times = repairplan.RepairTimes{Every: min(r.Timing().Nodes, longestPause), Drain: r.Timing().Drain}
	_ = workflow.UpsertTypedSearchAttributes(ctx, api.AttrCluster.ValueSet(in.Cluster.Name), api.AttrKind.ValueSet("repair"))
	err := workflow.SetQueryHandler(ctx, api.QueryRepairs, func() (api.RepairStatus, error) { return r.status, nil })
	for err == nil && !runbook.NewRunDue(ctx) {
		var step repairplan.RepairStep
		if step, out.Message, err = r.observe(ctx); err != nil || out.Message != "" {
			return out, err
		}
		r.act(ctx, step)
		err = runbook.Sleep(ctx, step.Pause, "check the nodes again")
	}
	if err != nil {
		return out, err
	}
	in.State = &r.state
	return out, workflow.NewContinueAsNewError(ctx, RepairNodes, in)
}

// nodeRepairs is a running RepairNodes.
type nodeRepairs struct {
	runbook.Caller
	in     api.RepairNodesInput
	state  repairplan.RepairState
	times  repairplan.RepairTimes
	status api.RepairStatus
	sent   sentNotices
	// pool says that the cluster has its machines from one.
	pool bool
}

// observe reads the nodes and decides. The message is set if there is nothing left to do.
func (r *nodeRepairs) observe(ctx workflow.Context) (step repairplan.RepairStep, over string, err error) {
	in := watch.FindUnreadyInput{Ref: r.in.Cluster}
	if w := r.state.Work; w != nil {
		in.Group, in.Machine, in.By = w.Group, w.Node.ID, w.By
	}
	// The time before the call: its result may have waited for a worker.
	began := workflow.Now(ctx)
	view, err := runbook.Call(ctx, &r.Caller, r.Short("read the state of the nodes"), runbook.A.Watch.FindUnreadyNodes, in)
	switch {
	case ctx.Err() != nil:
		return step, "", ctx.Err()
	case err != nil: // the store or Temporal cannot be read, so nothing is known
		view = watch.FindUnreadyResult{RepairView: repairplan.RepairView{Unknown: runbook.MessageOf(err)}}
	case view.Ended != "":
		return step, view.Ended, nil
	}
	r.pool = view.Pool
	for _, g := range view.Groups {
		for i := range g.NotReady {
			g.NotReady[i].Starts = g.NotReady[i].Starts && runbook.Since(ctx, runbook.Release3)
		}
	}
	r.state, step = repairplan.NextRepair(r.state, view.RepairView, began, r.times)
	r.show(ctx, view.Unknown, step.Notes)
	// People must get to know the end, too, so the run does not end before that.
	if known := view.Unknown == "" && r.tell(ctx, view.RepairView, step); known && step.Over {
		return step, "all nodes are ready", nil
	}
	return step, "", nil
}

// show publishes what happens to the nodes, and logs what is new.
func (r *nodeRepairs) show(ctx workflow.Context, unknown string, notes []repairplan.RepairNote) {
	log := workflow.GetLogger(ctx)
	for _, n := range notes {
		if slices.Contains(r.status.Nodes, n) {
			continue
		}
		if n.Do != "" {
			log.Warn("a node needs manual action", "cluster", r.in.Cluster.Name, "node", n.Node, "reason", n.Text, "command", n.Do)
		} else {
			log.Info("a node is not ready", "cluster", r.in.Cluster.Name, "node", n.Node, "state", n.Text)
		}
	}
	r.status.Unknown, r.status.Nodes = unknown, notes
	var b strings.Builder
	b.WriteString("## Nodes of cluster `" + r.in.Cluster.Name + "` that are not ready\n\n")
	if unknown != "" {
		b.WriteString("Their state is not known: " + runbook.Cell(unknown) + "\n\n")
	}
	b.WriteString(runbook.Table([]string{"Node", "State", "Action"}, notes, nil, func(n repairplan.RepairNote) []string {
		return []string{n.Node, n.Text, string(n.Do)}
	}))
	runbook.ShowPage(ctx, runbook.Page{Otherwise: runbook.Line{Text: "for the nodes to be ready, or for the time to repair them"}, Body: b.String()})
}

// act does what a look has decided. An error only postpones it: the next looks decide anew.
func (r *nodeRepairs) act(ctx workflow.Context, step repairplan.RepairStep) {
	for _, name := range step.Release {
		released := repairplan.RepairStep{Node: repairplan.RepairNode{Name: name}}
		if err := runbook.Do(ctx, &r.Caller, r.Short("let the autoscaler remove "+name), runbook.A.Kube.ReleaseNode, r.work(ctx, released)); err != nil {
			workflow.GetLogger(ctx).Warn("the autoscaler cannot remove a node", "node", name, "error", runbook.MessageOf(err))
		}
	}
	for _, held := range step.Hold {
		r.hold(ctx, held)
	}
	var err error
	switch step.Do {
	case repairplan.RepairStart:
		r.start(ctx, step)
	case repairplan.RepairReboot:
		err = r.reboot(ctx, step)
	case repairplan.RepairReplace:
		err = r.replace(ctx, step)
	case repairplan.RepairAsk:
		err = r.ask(ctx, step)
	case repairplan.RepairControlPlane:
		err = r.replaceControlPlane(ctx, step)
	}
	if err != nil && ctx.Err() == nil {
		workflow.GetLogger(ctx).Warn("a repair is postponed", "node", step.Node.Name, "action", string(step.Do), "error", runbook.MessageOf(err))
		r.state = r.state.Postponed(step, workflow.Now(ctx))
	}
}

// work names the node of a step for activities.
func (r *nodeRepairs) work(ctx workflow.Context, step repairplan.RepairStep) activities.NodeWorkInput {
	role := cluster.RoleWorker
	if step.Group == cluster.ControlPlaneGroup {
		role = cluster.RoleControlPlane
	}
	return activities.NodeWorkInput{Ref: r.in.Cluster, Holder: workflow.GetInfo(ctx).WorkflowExecution.ID, Target: wire.UpgradeTarget{
		Group: step.Group, Role: role,
		Node: cluster.NodeAddress{MachineID: step.Node.ID, Name: step.Node.Name, Address: step.Node.Address, Private: step.Node.Private},
	}}
}
