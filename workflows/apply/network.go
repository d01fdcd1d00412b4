package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/disaster"
)

// Steps that change the network before nodes.
const (
	stepAdmit = "allow new administrators"
	stepZones = "make subnets for new zones"
)

const stepPorts = "change the ports of the cloud's firewall"

// network changes the administrators, the ports and the subnets of a cluster.
type network struct{ *scope }

// addsAdministrators reports whether the wanted spec has administrators that the recorded one
// lacks.
func (n *network) addsAdministrators() bool {
	have := n.Cluster.Resolved.Record.Spec.Network.AdminCIDRs
	return slices.ContainsFunc(n.Cluster.Resolved.Spec.Network.AdminCIDRs, func(c string) bool { return !slices.Contains(have, c) })
}

// addsZones reports whether machines may be in zones in which the recorded spec has none.
func (n *network) addsZones() bool {
	have := cloudact.InfrastructureSpec(n.Book.Ref(), n.Cluster.Resolved.Record.Spec).Zones
	want := cloudact.InfrastructureSpec(n.Book.Ref(), n.Cluster.Resolved.Spec).Zones
	return slices.ContainsFunc(want, func(z string) bool { return !slices.Contains(have, z) })
}

// open runs the step that changes the network before nodes, if one is needed.
func (n *network) open(ctx workflow.Context) error {
	switch {
	case n.addsAdministrators():
		return n.Book.Step(ctx, stepAdmit, n.widen)
	case n.addsZones():
		return n.Book.Step(ctx, stepZones, n.widen)
	}
	return nil
}

// widen opens the endpoint to new administrators before nodes do, and makes the subnets of
// new zones. Former administrators lose access after all nodes were changed.
func (n *network) widen(ctx workflow.Context) error {
	if len(n.PlanProgress.Plan.Stages) > 0 && n.control.MayDelayNodes() {
		if err := n.stages.AwaitStart(ctx, n.PlanProgress.Plan.Stages[0].Stage); err != nil {
			return err
		}
	}
	n.State.Begun = true
	_, err := n.change(ctx, false)
	return err
}

// close ends the access of former administrators.
func (n *network) close(ctx workflow.Context) error {
	former := n.Cluster.Resolved.Record.Former.Admins
	if len(former) == 0 {
		return nil
	}
	if _, err := n.change(ctx, true); err != nil {
		return err
	}
	return n.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{Admins: former})
}

// followPorts gives the firewall of the cloud the recorded ports, if these have changed.
func (n *network) followPorts(ctx workflow.Context) error {
	rec := n.Cluster.Resolved.Record
	if k, _ := catalog.Named(rec.Spec.Cloud.Provider); !k.Firewall || !rec.Pending.Has(cluster.WorkPorts) {
		return nil
	}
	return n.Book.Step(ctx, stepPorts, func(ctx workflow.Context) error {
		rec.Spec.Cloud = n.Book.Spec.Cloud // it may have other credentials
		_, _, err := disaster.ChangeNetwork(ctx, n.Book, rec.Spec, false)
		return err
	})
}

// change applies the wanted changes of the cluster's network, and returns all its resources.
func (n *network) change(ctx workflow.Context, closes bool) ([]cloud.Resource, error) {
	rec, have, err := disaster.ChangeNetwork(ctx, n.Book, n.Cluster.Resolved.Spec, closes)
	if rec != nil {
		n.Cluster.Resolved.Record = *rec
	}
	return have, err
}
