package runbook

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupInputs has the spec, the pinned versions and the resources from which the inputs of a cluster's
// groups are made.
type GroupInputs struct {
	Ref          cluster.Ref
	Spec         cluster.Spec
	CloudContext api.CloudContext
	Pinned       cluster.Pinned
	Resources    []cloud.Resource
	Resumed      bool
}

// All returns the inputs of all groups, the control plane's first.
func (p GroupInputs) All() []api.GroupInput {
	out := []api.GroupInput{p.ControlPlane()}
	for _, ng := range p.Spec.NodeGroups {
		out = append(out, p.Worker(ng))
	}
	return out
}

// ControlPlane returns the input of the control planes' group.
func (p GroupInputs) ControlPlane() api.GroupInput {
	cp := p.Spec.ControlPlane
	return p.resolved(api.GroupInput{
		Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane, Zone: cp.Zone, Zones: cp.Zones, Flavor: cp.Flavor, DiskGiB: cp.DiskGiB,
		Tags: tags(cp.Tags), Spread: cp.AntiAffinity == nil || *cp.AntiAffinity, Target: cp.Replicas,
	})
}

// Worker returns the input of one node group of the spec.
func (p GroupInputs) Worker(ng cluster.NodeGroup) api.GroupInput {
	return p.resolved(api.GroupInput{
		Group: ng.Name, Role: cluster.RoleWorker, Zone: ng.Zone, Zones: ng.Zones, Flavor: ng.Flavor, DiskGiB: ng.DiskGiB, DataDisks: ng.DataDisks,
		ImageID: ng.Image, Image: ng.Image, Networks: ng.Networks, Tags: tags(ng.Tags), Spot: ng.Spot,
		Spread: ng.AntiAffinity == nil || *ng.AntiAffinity, Target: ng.InitialCount(),
		Min: ng.Min, Max: ng.Max, Alternatives: ng.Alternatives, Autoscaling: ng.Autoscaling,
	})
}

// resolved adds the settings of the cluster to a group's input.
func (p GroupInputs) resolved(in api.GroupInput) api.GroupInput {
	in.Cluster, in.Cloud, in.CloudContext = p.Ref, p.Spec.Cloud, p.CloudContext
	if in.Zone == "" {
		in.Zone = p.Spec.Cloud.Zone
	}
	if in.ImageID == "" {
		in.ImageID = p.Pinned.ForGroup(in.Group).ImageID
	}
	in.Resumed = p.Resumed
	for _, r := range p.Resources {
		in.Params = append(in.Params, r.Machine...)
		switch {
		case r.Kind != cloud.KindSubnet:
		case r.Zone != "":
			in.ZoneSubnets = append(in.ZoneSubnets, api.ZoneSubnet{Zone: r.Zone, ID: r.ID})
		default:
			in.Subnets = append(in.Subnets, r.ID)
		}
	}
	slices.SortFunc(in.Params, func(a, b cluster.Tag) int { return strings.Compare(a.Key+"\x00"+a.Value, b.Key+"\x00"+b.Value) })
	return in
}

// MachineSettings are the settings of a group that a machine keeps as long as it exists; see plan.MachineSettings.
func MachineSettings(in api.GroupInput) string {
	return plan.MachineSettings(cluster.NodeGroup{
		Flavor: in.Flavor, DiskGiB: in.DiskGiB, DataDisks: in.DataDisks, Spot: in.Spot, Image: in.Image, AntiAffinity: &in.Spread, Networks: in.Networks,
	})
}

func tags(m map[string]string) []cluster.Tag {
	var out []cluster.Tag
	for _, k := range workflow.DeterministicKeys(m) {
		out = append(out, cluster.Tag{Key: k, Value: m[k]})
	}
	return out
}
