package lifecycle

import (
	"fmt"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodeGroups starts all groups at once; each creates its own machines.
func (p *provision) nodeGroups(ctx workflow.Context) error {
	var all []api.GroupInput
	for _, ng := range p.Spec.NodeGroups {
		all = append(all, p.inputs().Worker(ng))
	}
	return p.startGroups(ctx, all...)
}

func (p *provision) inputs() runbook.GroupInputs {
	return runbook.GroupInputs{Ref: p.Ref(), Spec: p.Spec, CloudContext: p.CloudContext, Pinned: p.pinned, Resources: p.resources, Resumed: p.resumed}
}

// startGroups starts the workflows of groups, or finds that they run already.
func (p *provision) startGroups(ctx workflow.Context, groups ...api.GroupInput) error {
	var ids []string
	for _, in := range groups {
		ids = append(ids, cluster.GroupID(p.Ref().Name, in.Group))
	}
	if err := p.save(ctx, activities.RecordChange{GroupWorkflows: ids}); err != nil {
		return err
	}
	for i, in := range groups {
		in.BeforeAPI = true
		started, err := runbook.Launch(ctx, in)
		if err != nil {
			return err
		}
		p.groups = append(p.groups, in.Group)
		if started {
			continue
		}
		*p.Group(in.Group) = runbook.GroupView{} // only reports after the signal count
		detached, _ := workflow.NewDisconnectedContext(ctx)
		err = workflow.SignalExternalWorkflow(detached, ids[i], "", api.SignalAttach, api.GroupMessage{Cluster: p.Ref()}).Get(detached, nil)
		if err != nil {
			return err
		}
	}
	return nil
}

// restartGroups starts the group workflows of a ready cluster that do not run.
func (p *provision) restartGroups(ctx workflow.Context, rec cluster.Record) error {
	lost, err := runbook.LostGroups(ctx, &p.Runbook, rec)
	if err != nil || len(lost) == 0 {
		return err
	}
	if err := p.resolve(ctx); err != nil {
		return err
	}
	p.result.Message = fmt.Sprintf("cluster %q is already ready; its groups %s did not run and were started again with the existing machines",
		p.Ref().Name, strings.Join(lost, ", "))
	return p.StartMissingGroups(ctx, rec, lost)
}

// nodesReady waits until every node is Ready, has its provider ID and is initialised, except for worker nodes that their
// groups report as overdue. Control planes also have to do their work.
func (p *provision) nodesReady(ctx workflow.Context) error {
	if err := p.awaitNodes(ctx, runbook.Ready); err != nil {
		return err
	}
	planes := runbook.ControlPlanes{Runbook: &p.Runbook}
	for _, m := range planes.Members() {
		if err := planes.WaitWorking(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (p *provision) awaitNodes(ctx workflow.Context, ok func(api.MemberStatus) bool) error {
	names := []string{cluster.ControlPlaneGroup}
	for _, ng := range p.Spec.NodeGroups {
		names = append(names, ng.Name)
	}
	return p.WaitGroups(ctx, stepReady, names, func(m api.MemberStatus) bool { return ok(m) || m.Overdue != "" })
}

// nodesText counts the nodes of the result.
func (p *provision) nodesText() string {
	if missing := len(p.result.Missing); missing > 0 {
		return fmt.Sprintf("%d of %d nodes", p.result.Nodes, p.result.Nodes+missing)
	}
	return fmt.Sprintf("%d nodes", p.result.Nodes)
}
