package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// drains drains the nodes whose machines are deleted next.
type drains struct{ *scope }

func (d *drains) forGood(ctx workflow.Context, x *runbook.Disruption, group, node string, machines []string) error {
	opts := d.Book.Waiting("drain "+node, upgrade.DrainLimit(*d.Strategy, d.Book.Timing()))
	out, err := runbook.CallDisruptive(ctx, x, opts, runbook.A.Kube.DrainNode, kubeact.DrainNodeInput{
		Kube: wire.KubeTarget{Ref: d.Book.Ref()}, Name: node, Machines: machines, Group: group, Drain: d.override(group), Volumes: d.volumeCheck(group),
	})
	d.Warnings.AddDrain(node, out.Note)
	return err
}

// override returns the settings of a group if they are not those of the record.
func (d *drains) override(group string) *cluster.DrainSettings {
	if _, named := d.Strategy.Of(group); named && !d.Cluster.IsWanted(group) {
		return new(d.Strategy.DrainOf(group)) // also the defaults, which the spec has for a group that it lacks
	}
	return d.Strategy.DrainOverride(d.Book.Spec, group)
}

// cordon cordons a node for its removal, unless it has local volumes.
func (d *drains) cordon(ctx workflow.Context, x *runbook.Disruption, group, node string, machines []string) (kubeact.CordonNodeResult, error) {
	return runbook.CallDisruptive(ctx, x, d.Book.Short("cordon "+node), runbook.A.Kube.CordonNode, kubeact.CordonNodeInput{
		Kube: wire.KubeTarget{Ref: d.Book.Ref()}, Name: node, Machines: machines, Removal: true, Volumes: d.volumeCheck(group),
	})
}

func (d *drains) volumeCheck(group string) *activities.VolumeCheck {
	return &activities.VolumeCheck{Group: group, Drain: d.override(group), Lose: d.Cluster.Lose, Command: remedy.ApplyEdited(remedy.File), Removal: true}
}
