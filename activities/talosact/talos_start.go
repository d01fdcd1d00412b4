package talosact

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// StartStoppedMachine starts the machine of a node through the cloud. One that is not stopped, or gone, is success. Safe to repeat.
// Errors: Conflict if the node is cordoned by now; Invalid when the cloud cannot start machines; those of cloud.Starter.
func (a *Talos) StartStoppedMachine(ctx context.Context, in activities.NodeWorkInput) error {
	name := in.Target.Node.Name
	op := "start " + name
	defer attempt.Heartbeat(ctx, "starting "+name)()
	rec, _, err := activities.ReadRecord(ctx, a.Store, in.Ref)
	if err != nil {
		return err
	}
	starter, _, err := activities.OpenAs[interface {
		cloud.Provider
		cloud.Starter
	}](ctx, a.Clouds, rec.Spec.Cloud, "cannot start machines")
	if err != nil {
		return err
	}
	machines, err := starter.ListMachines(ctx, cloud.Owner{Cluster: in.Ref, Group: in.Target.Group})
	i := slices.IndexFunc(machines, func(m cloud.Machine) bool { return m.Ref.ID == in.Target.Node.MachineID })
	if err != nil || i < 0 {
		return err
	}
	if err := a.Kube.Node(ctx, wire.KubeTarget{Ref: in.Ref}, func(ctx context.Context, api activities.KubeAPI) error {
		n, err := api.GetNode(ctx, name)
		if err == nil && n.Cordoned {
			return fault.New(fault.Conflict, op, "its node is cordoned")
		}
		return err
	}); err != nil {
		return err
	}
	if err = starter.StartMachine(ctx, machines[i].Ref); fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
