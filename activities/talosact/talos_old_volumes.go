package talosact

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// OldVolumesInput names the control planes whose machines a restore deletes.
type OldVolumesInput struct {
	Ref   cluster.Ref           `json:"ref"`
	Nodes []cluster.NodeAddress `json:"nodes"`
	// Lose is the consent of the restore, and Command the one that repeats it.
	Lose    live.LossConsent `json:"lose,omitempty"`
	Command remedy.Remedy    `json:"command"`
	// Restored says that Kubernetes serves again, and has to answer.
	Restored bool `json:"restored,omitempty"`
}

// CheckOldVolumes fails unless the consent names the local volumes of those control planes that still have a machine. It reads only.
// Errors: Unsafe, with the reason LocalVolumes; those of the cloud; after the restore, NotYet while the volumes cannot be listed.
func (a *Talos) CheckOldVolumes(ctx context.Context, in OldVolumesInput) error {
	defer attempt.Heartbeat(ctx, "checking for local volumes")()
	rec, _, err := activities.ReadRecord(ctx, a.Store, in.Ref)
	if err != nil || rec.DrainOf(cluster.ControlPlaneGroup).DeleteLocalVolumes {
		return err
	}
	p, _, err := a.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: in.Ref, Group: cluster.ControlPlaneGroup})
	if err != nil {
		return err
	}
	var nodes []activities.CheckedNode
	for _, n := range in.Nodes {
		if i := slices.IndexFunc(machines, func(m cloud.Machine) bool { return m.Ref.ID == n.MachineID && m.State != cloud.MachineDeleting }); i >= 0 {
			node := activities.CheckedNode{Name: n.Name, Group: cluster.ControlPlaneGroup, Joined: true, Silent: machines[i].State != cloud.MachineRunning}
			if !node.Silent {
				node.Address = machines[i].Address()
			}
			nodes = append(nodes, node)
		}
	}
	volumes, unread := a.Kube.Data().LocalVolumes(ctx, wire.KubeTarget{Ref: in.Ref}, nodes)
	if err := in.refusal(nodes, volumes); err != nil {
		return err
	}
	if unread == nil || !in.Restored || slices.Contains(in.Lose, live.UnknownVolumes) {
		return ctx.Err()
	}
	return fault.New(fault.NotYet, "check the old control planes for local volumes", "%s; to delete them without that check: %s",
		unread, remedy.Losing(in.Command, in.Lose.With(live.LossConsent{live.UnknownVolumes})...))
}

// refusal names the volumes that the consent lacks, with one command for all of them. It is nil if there are none.
func (in OldVolumesInput) refusal(nodes []activities.CheckedNode, volumes map[string][]string) error {
	var found []string
	all := in.Lose
	for _, n := range nodes {
		if lacks := in.Lose.Lacks(n.Name, volumes[n.Name]); len(lacks) > 0 {
			found, all = append(found, n.Name+" ("+repairplan.DescribeClaims(lacks)+")"), all.With(live.LossNames(lacks))
		}
	}
	if len(found) == 0 {
		return nil
	}
	accept := remedy.Losing(in.Command, all...)
	return &fault.Error{
		Kind: fault.Unsafe, Reason: fault.LocalVolumes, Remedy: accept,
		Message: "local volumes would be lost with the machines of " + strings.Join(found, ", ") +
			"; save their data, then accept the loss with: " + string(accept),
	}
}
