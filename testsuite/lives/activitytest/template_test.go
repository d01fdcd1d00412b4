package activitytest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

type offering struct {
	Provider
	flavors []cloud.Flavor
}

func (o offering) Flavors(context.Context) ([]cloud.Flavor, error) { return o.flavors, nil }

func (c *scene) offer(flavors ...cloud.Flavor) {
	c.accounts.wrap = func(p Provider) cloud.Provider { return offering{p, flavors} }
}

var templateOfWorkers = cloudact.GetNodeTemplateInput{Ref: ref, Group: "worker", Role: cluster.RoleWorker, Zone: "lpg1", DiskGiB: 50, Flavor: "flex-4-2"}

func TestGetNodeTemplate(t *testing.T) {
	recorded.test(t, func(c *scene) {
		c.patch("machine: {kubelet: {extraConfig: {maxPods: 50}}, nodeLabels: {example.com/tier: general, node.kubernetes.io/flag: ''}}")
		taints, kubelet := []cluster.Taint{{Key: "example.com/only", Effect: "NoSchedule"}}, plan.DefaultKubelet(cluster.RoleWorker)
		tainted(taints...)(c)
		kubelet.MaxPods = 50
		got := act(c, c.GetNodeTemplate, templateOfWorkers)
		capacity, allocatable := plan.EstimateNodeResources(plan.MachineSize{VCPUs: 2, MemoryMiB: 4096, DiskGiB: 50}, kubelet)
		equal(c, cluster.NodeTemplate{
			Capacity: capacity, Allocatable: allocatable, Taints: taints, SizeDigest: got.SizeDigest, Hardware: got.Hardware,
			ExtraResources: []cluster.Amount{{Name: "hugepages-1Gi"}, {Name: "hugepages-2Mi"}},
			Labels: []cluster.Tag{
				{Key: "beta.kubernetes.io/arch", Value: "amd64"},
				{Key: "beta.kubernetes.io/instance-type", Value: "flex-4-2"},
				{Key: "beta.kubernetes.io/os", Value: "linux"},
				{Key: "example.com/tier", Value: "general"},
				{Key: "failure-domain.beta.kubernetes.io/zone", Value: "lpg1"},
				{Key: "kubernetes.io/arch", Value: "amd64"},
				{Key: "kubernetes.io/os", Value: "linux"},
				{Key: "node.kubernetes.io/flag", Value: ""},
				{Key: "node.kubernetes.io/instance-type", Value: "flex-4-2"},
				{Key: "topology.kubernetes.io/zone", Value: "lpg1"},
			},
		}, got)

		c.offer(cloud.Flavor{Name: "gpu1", VCPUs: 8, MemoryMiB: 65536, Arch: "amd64", GPUs: 1, GPUName: "NVIDIA L40S"})
		in, label := templateOfWorkers, cluster.Tag{Key: "pool", Value: "x"}
		act(c, c.GetNodeTemplate, in, invalid("flex-4-2"))
		in.Flavor, in.Standalone, in.Labels, in.Taints = "gpu1", true, []cluster.Tag{label}, []cluster.Taint{{Key: "gpu", Effect: "NoExecute"}}
		got = act(c, c.GetNodeTemplate, in)
		c.want(got.Capacity.GPUs == 1 && got.Allocatable.GPUResource == "nvidia.com/gpu" && got.Capacity.Pods == 110 && slices.Contains(got.Labels, label), got)
		equal(c, in.Taints, got.Taints)
	})
}

// unlabelling is a factory that answers the question for the labels of extensions with an error.
type unlabelling struct {
	activities.Factory
	kind fault.Kind
}

func (f unlabelling) ExtensionLabels(context.Context, string, []string) ([]cluster.Tag, error) {
	return nil, failure(f.kind)
}

func TestTemplateHasTheLabelsOfExtensions(t *testing.T) {
	answers := func(kind fault.Kind) change {
		return func(c *scene) { c.Cloud.Factory = unlabelling{c.Cloud.Factory, kind} }
	}
	for name, tc := range map[string]struct {
		set             change
		has, incomplete bool
	}{
		"the factory answers":         {asIs, true, false},
		"an image of the group's own": {record(func(r *cluster.Record) { r.Spec.NodeGroups[0].Image = "own" }), false, false},
		"the factory is silent":       {answers(fault.Unavailable), false, true},
		"the factory refuses":         {answers(fault.Unauthorized), false, false},
	} {
		recorded.run(t, name, func(c *scene) {
			both(record(func(r *cluster.Record) { r.Spec.Talos.Extensions = []string{"siderolabs/gvisor"} }), tc.set)(c)
			got := act(c, c.GetNodeTemplate, templateOfWorkers)
			c.want(strings.Contains(fmt.Sprint(got.Labels), "gvisor") == tc.has && got.Incomplete == tc.incomplete, got)
		})
	}
}

// The hypervisor of EC2 keeps a part of a flavor's memory. The figures are those of the types that lose most for their size in the table
// memoryOverheadBytes of Karpenter's provider for AWS.
func TestMemoryOnAWSErrsLow(t *testing.T) {
	recorded.test(t, func(c *scene) {
		for name, mib := range map[string]struct{ flavor, reported int }{
			"a1.medium": {2048, 1807}, "c5.large": {4096, 3663}, "c5n.large": {5376, 4919}, "m5.large": {8192, 7633}, "a1.2xlarge": {16384, 15430},
			"a1.4xlarge": {32768, 30998}, "c5.9xlarge": {73728, 70207}, "c5.18xlarge": {147456, 140728}, "r6a.metal": {1572864, 1537773},
		} {
			c.offer(cloud.Flavor{Name: name, MemoryMiB: mib.flavor})
			got := act(c, c.GetNodeTemplate, cloudact.GetNodeTemplateInput{Cloud: cluster.Cloud{Provider: "aws"}, Flavor: name, Standalone: true})
			promised := int(got.Capacity.MemoryBytes >> 20)
			c.want(promised < mib.reported && promised >= mib.reported*9/10, name, promised)
		}
	})
}

// The basis changes with all that decides the size of a node, and with nothing else.
func TestBasisOfATemplate(t *testing.T) {
	type input = cloudact.GetNodeTemplateInput
	const volume = "{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 30GB}}"
	group := func(edit func(*cluster.NodeGroup)) func(*scene, *input) {
		return func(c *scene, _ *input) { c.Edit(func(r *cluster.Record) { edit(&r.Spec.NodeGroups[0]) }) }
	}
	for name, tc := range map[string]struct {
		edit           func(*scene, *input)
		size, hardware bool
	}{
		"flavor":          {func(_ *scene, in *input) { in.Flavor = "b" }, true, true},
		"disk":            {func(_ *scene, in *input) { in.DiskGiB++ }, true, true},
		"system":          {group(func(g *cluster.NodeGroup) { g.Image = "other" }), true, true},
		"pages":           {group(func(g *cluster.NodeGroup) { g.Resources = map[string]string{"hugepages-1Gi": "1Gi"} }), true, false},
		"a device":        {group(func(g *cluster.NodeGroup) { g.Resources = map[string]string{"a.b/c": "1"} }), false, false},
		"zone and labels": {func(_ *scene, in *input) { in.Zone, in.Labels = "other", []cluster.Tag{{Key: "a"}} }, false, false},
		"kubelet":         {func(c *scene, _ *input) { c.patch("machine: {kubelet: {extraConfig: {maxPods: 50}}}") }, true, false},
		"volumes":         {func(c *scene, _ *input) { c.patch(volume) }, true, true},
	} {
		recorded.run(t, name, func(c *scene) {
			c.offer(cloud.Flavor{Name: "flex-4-2", VCPUs: 2, MemoryMiB: 4096}, cloud.Flavor{Name: "b", VCPUs: 2, MemoryMiB: 4096})
			in := templateOfWorkers
			plain := act(c, c.GetNodeTemplate, in)
			tc.edit(c, &in)
			got := act(c, c.GetNodeTemplate, in)
			c.want((got.SizeDigest != plain.SizeDigest) == tc.size && (got.Hardware != plain.Hardware) == tc.hardware, got, plain)
			c.want(name != "pages" || plain.Allocatable.MemoryBytes-got.Allocatable.MemoryBytes == 1<<30, got, plain)
		})
	}
}
