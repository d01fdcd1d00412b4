package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// checkVolumes refuses a change before it begins if it would delete machines with local volumes. Each node is checked again when it is
// cordoned, so a Kubernetes API that does not answer refuses nothing here: the change may be its fix.
func (p *planner) checkVolumes(ctx workflow.Context) error {
	in := p.deletedNodes()
	resets := len(in.Resets.Nodes)+len(in.Resets.Groups) > 0 && catalog.Of(p.Book.Spec.Cloud).Resets
	if p.State.Begun || len(in.Nodes)+len(in.Groups) == 0 && !resets {
		return nil
	}
	found, err := runbook.Call(ctx, &p.Book.Caller, p.Book.Short("check for local volumes"), runbook.A.Kube.FindLocalVolumes, in)
	p.losses = found.Losses
	for _, loss := range p.losses {
		if !slices.Contains(p.Warnings, loss) {
			p.Warnings = append(p.Warnings, loss)
		}
	}
	if err != nil || len(found.Refusals) == 0 {
		return err
	}
	p.PlanProgress.Plan.Refusals = append(p.PlanProgress.Plan.Refusals, found.Refusals...)
	if p.PlanOnly || len(p.PlanProgress.Plan.Stages) > 0 { // the pre-flight reports them with its own
		return nil
	}
	return p.refuse("nothing was changed: ")
}

// deletedNodes returns the nodes whose machines the change deletes, without the groups that may lose local volumes. A group that is
// reduced chooses its nodes itself.
func (p *planner) deletedNodes() kubeact.FindLocalVolumesInput {
	out := kubeact.FindLocalVolumesInput{Ref: p.Book.Ref(), Nodes: map[string]string{}, Lose: p.Cluster.Lose}
	mayLose := func(group string) bool {
		if _, named := p.Strategy.Of(group); !named && !p.Cluster.IsWanted(group) {
			return p.Cluster.Resolved.Record.DrainOf(group).DeleteLocalVolumes
		}
		return p.Strategy.DrainOf(group).DeleteLocalVolumes
	}
	out.Resets.Groups = p.Cluster.RemovedGroups()
	out.Groups = slices.DeleteFunc(p.Cluster.RemovedGroups(), mayLose)
	for _, n := range p.PlanProgress.Plan.ReplacedNodes(*p.Strategy) {
		out.Resets.Nodes = append(out.Resets.Nodes, n.Name)
		if !mayLose(n.Group) {
			out.Nodes[n.Name] = n.Group
		}
	}
	if p.members.changesControlPlanes() {
		all := p.members.controlPlaneStates()
		stay := staying(all, p.members.wantedControlPlanes(all))
		for _, c := range all {
			if m, _ := p.Book.FindMember(c.ID); c.Former || !slices.Contains(stay, c) {
				out.Resets.Nodes = append(out.Resets.Nodes, m.Name)
				if !mayLose(cluster.ControlPlaneGroup) {
					out.Nodes[m.Name] = cluster.ControlPlaneGroup
				}
			}
		}
	}
	return out
}
