package cloudact_test

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestGivenUserData(t *testing.T) {
	s := &fixture.Group{Unknown: true, Bodies: map[string]string{"bodies/x@sum": "prepared"}}
	in := cloudact.EnsureMachineInput{
		Machine: cloud.MachineSpec{ID: "a", Owner: fixture.Owner}, Create: true, UserData: &wire.UserData{Ref: "bodies/x", SHA256: "sum"},
	}
	var out cloudact.EnsureMachineResult
	err := s.Run(t, func(ctx context.Context) (err error) {
		out, err = s.Cloud().EnsureMachine(ctx, in)
		return err
	})
	fixture.WantType(t, err, "")
	if len(s.Created) != 1 || s.Created[0].UserData.RevealString() != "prepared" || s.Created[0].Spec.UserDataSHA256 != "sum" || out.ConfigSHA256 != "sum" ||
		len(s.Rendered) > 0 || !s.Created[0].Standalone {
		t.Errorf("created %d machines, %d configs rendered, result %+v", len(s.Created), len(s.Rendered), out)
	}
	in.UserData.SHA256 = "other"
	err = s.Run(t, func(ctx context.Context) error {
		_, err := s.Cloud().EnsureMachine(ctx, in)
		return err
	})
	fixture.WantType(t, err, fault.NotFound)
	if len(s.Created) != 1 {
		t.Error("a machine was made without its user data")
	}
	// Files of a cluster that Ichor made are no user data.
	in.UserData.SHA256, s.Unknown = "sum", false
	err = s.Run(t, func(ctx context.Context) error {
		_, err := s.Cloud().EnsureMachine(ctx, in)
		return err
	})
	fixture.WantType(t, err, fault.Unsafe, `Ichor made cluster "demo"`)
}

func TestGetNodeTemplate(t *testing.T) {
	flavors := []cloud.Flavor{
		{Name: "flex-4-2", VCPUs: 2, MemoryMiB: 4096, Arch: "amd64"},
		{Name: "gpu1", VCPUs: 8, MemoryMiB: 65536, Arch: "amd64", GPUs: 1, GPUName: "NVIDIA L40S"},
	}
	kubelet := plan.DefaultKubelet(cluster.RoleWorker)
	kubelet.MaxPods = 50
	s := &fixture.Group{Offered: flavors, Settings: plan.NodeSettings{
		Kubelet: kubelet, Labels: []cluster.Tag{{Key: "example.com/tier", Value: "general"}, {Key: "node.kubernetes.io/flag", Value: ""}},
		Taints: []cluster.Taint{{Key: "example.com/only", Effect: "NoSchedule"}},
	}}
	get := func(in cloudact.GetNodeTemplateInput) (out cluster.NodeTemplate, err error) {
		in.Ref, in.Group, in.Role, in.Zone, in.DiskGiB = fixture.Ref, "worker", cluster.RoleWorker, "lpg1", 50
		err = s.Run(t, func(ctx context.Context) (err error) {
			out, err = s.Cloud().GetNodeTemplate(ctx, in)
			return err
		})
		return out, err
	}

	got, err := get(cloudact.GetNodeTemplateInput{Flavor: "flex-4-2"})
	fixture.WantType(t, err, "")
	capacity, allocatable := plan.EstimateNodeResources(plan.MachineSize{VCPUs: 2, MemoryMiB: 4096, DiskGiB: 50}, kubelet)
	want := cluster.NodeTemplate{
		Capacity: capacity, Allocatable: allocatable, Taints: s.Settings.Taints, SizeDigest: got.SizeDigest, Hardware: got.Hardware,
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
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("template (-want +got):\n%s", diff)
	}
	if len(s.Rendered) != 1 || s.Rendered[0].Group != "worker" || s.Rendered[0].Role != cluster.RoleWorker {
		t.Errorf("rendered %+v", s.Rendered)
	}

	got, err = get(cloudact.GetNodeTemplateInput{
		Flavor: "gpu1", Standalone: true, Labels: []cluster.Tag{{Key: "pool", Value: "x"}},
		Taints: []cluster.Taint{{Key: "gpu", Effect: "NoExecute"}},
	})
	fixture.WantType(t, err, "")
	if got.Capacity.GPUs != 1 || got.Allocatable.GPUResource != "nvidia.com/gpu" || got.Capacity.Pods != 110 || len(s.Rendered) != 1 {
		t.Errorf("stand-alone: %+v, %d configs rendered", got, len(s.Rendered))
	}
	if diff := cmp.Diff([]cluster.Taint{{Key: "gpu", Effect: "NoExecute"}}, got.Taints); diff != "" ||
		!slices.Contains(got.Labels, cluster.Tag{Key: "pool", Value: "x"}) {
		t.Errorf("stand-alone: labels %v, taints %v", got.Labels, got.Taints)
	}

	_, err = get(cloudact.GetNodeTemplateInput{Flavor: "flex-1-1"})
	fixture.WantType(t, err, fault.Invalid, "flex-1-1")
}

// labellingFactory knows the version of each extension, or answers with an error.
type labellingFactory struct {
	activities.Factory
	err error
}

func (f labellingFactory) ExtensionLabels(_ context.Context, _ string, names []string) ([]cluster.Tag, error) {
	if f.err != nil {
		return nil, f.err
	}
	return []cluster.Tag{{Key: names[0], Value: "1"}}, nil
}

func TestTemplateHasTheLabelsOfExtensions(t *testing.T) {
	silent, refused := fault.New(fault.Unavailable, "ask", "no answer"), fault.New(fault.Unauthorized, "ask", "403")
	for name, tc := range map[string]struct {
		group           string
		answer          error
		has, incomplete bool
	}{
		"the factory answers":         {group: "worker", has: true},
		"an image of the group's own": {group: "own"},
		"the factory is silent":       {group: "worker", answer: silent, incomplete: true},
		"the factory refuses":         {group: "worker", answer: refused},
	} {
		t.Run(name, func(t *testing.T) {
			s := &fixture.Group{Offered: []cloud.Flavor{{Name: "flex"}}, Talos: cluster.Talos{Extensions: []string{"gvisor"}}}
			c := s.Cloud()
			c.Factory = labellingFactory{err: tc.answer}
			var got cluster.NodeTemplate
			err := s.Run(t, func(ctx context.Context) (err error) {
				got, err = c.GetNodeTemplate(ctx, cloudact.GetNodeTemplateInput{Ref: fixture.Ref, Group: tc.group, Role: cluster.RoleWorker, Flavor: "flex"})
				return err
			})
			fixture.WantType(t, err, "")
			if has := slices.Contains(got.Labels, cluster.Tag{Key: "gvisor", Value: "1"}); has != tc.has || got.Incomplete != tc.incomplete {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestAdoptMachinesNeedsACloudThatCan(t *testing.T) {
	s := &fixture.Group{}
	err := s.Run(t, func(ctx context.Context) error {
		_, err := s.Cloud().AdoptMachines(ctx, cloudact.AdoptMachinesInput{Cloud: cluster.Cloud{Provider: "nimbus"}, Owner: fixture.Owner})
		return err
	})
	fixture.WantType(t, err, fault.Invalid, "nimbus")
}

func TestUnknownFlavorsOfAlternatives(t *testing.T) {
	spec := cluster.Spec{
		Cloud: cluster.Cloud{Zone: "lpg1"}, ControlPlane: cluster.ControlPlane{Flavor: "a"},
		NodeGroups: []cluster.NodeGroup{{
			Flavor:       "a",
			Alternatives: []cluster.Alternative{{Flavor: "b"}, {Flavor: "none"}, {Zone: "rma1"}, {Zone: "rma1", Flavor: "b"}},
		}},
	}
	got := cloudact.UnknownFlavors(spec, []cloud.Flavor{{Name: "a", Zones: []string{"lpg1"}}, {Name: "b", Zones: []string{"lpg1", "rma1"}}})
	want := activities.ProblemList{
		{Field: "spec.nodeGroups[0].alternatives[1].flavor", Reason: `the cloud has no flavor "none"; it has a, b`},
		{Field: "spec.nodeGroups[0].alternatives[2].flavor", Reason: `flavor "a" is not offered in zone "rma1", only in lpg1`},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

// The hypervisor of EC2 keeps a part of a flavor's memory. The figures are those of the types that
// lose most for their size in the table memoryOverheadBytes of Karpenter's provider for AWS.
func TestMemoryOnAWSErrsLow(t *testing.T) {
	for name, tc := range map[string]struct{ flavor, reported int }{ // MiB
		"a1.medium":   {2048, 1807},
		"c5.large":    {4096, 3663},
		"c5n.large":   {5376, 4919},
		"m5.large":    {8192, 7633},
		"a1.2xlarge":  {16384, 15430},
		"a1.4xlarge":  {32768, 30998},
		"c5.9xlarge":  {73728, 70207},
		"c5.18xlarge": {147456, 140728},
		"r6a.metal":   {1572864, 1537773},
	} {
		s := &fixture.Group{Offered: []cloud.Flavor{{Name: name, MemoryMiB: tc.flavor}}}
		got, err := fixture.Act(t, s.Cloud().GetNodeTemplate,
			cloudact.GetNodeTemplateInput{Cloud: cluster.Cloud{Provider: "aws"}, Flavor: name, Standalone: true})
		fixture.WantType(t, err, "")
		if promised := int(got.Capacity.MemoryBytes >> 20); promised >= tc.reported || promised < tc.reported*9/10 {
			t.Errorf("%s: %d MiB are promised, and it has %d", name, promised, tc.reported)
		}
	}
}

// The basis changes with all that decides the size of a node, and with nothing else.
func TestBasisOfATemplate(t *testing.T) {
	s := &fixture.Group{Offered: []cloud.Flavor{{Name: "a", VCPUs: 2, MemoryMiB: 4096}, {Name: "b", VCPUs: 2, MemoryMiB: 4096}}}
	get := func(change func(*cloudact.GetNodeTemplateInput)) cluster.NodeTemplate {
		in := cloudact.GetNodeTemplateInput{Flavor: "a", DiskGiB: 50, Standalone: true}
		change(&in)
		got, err := fixture.Act(t, s.Cloud().GetNodeTemplate, in)
		fixture.WantType(t, err, "")
		return got
	}
	plain := get(func(*cloudact.GetNodeTemplateInput) {})
	pages := func(in *cloudact.GetNodeTemplateInput) {
		in.Resources = []cluster.Amount{{Name: "hugepages-1Gi", Value: 1 << 30}}
	}
	for name, change := range map[string]func(*cloudact.GetNodeTemplateInput){
		"flavor": func(in *cloudact.GetNodeTemplateInput) { in.Flavor = "b" },
		"disk":   func(in *cloudact.GetNodeTemplateInput) { in.DiskGiB++ },
		"system": func(in *cloudact.GetNodeTemplateInput) { in.System = "other" },
		"pages":  pages,
	} {
		if got := get(change); got.SizeDigest == plain.SizeDigest || (got.Hardware == plain.Hardware) != (name == "pages") {
			t.Errorf("%s: %+v, before %+v", name, got, plain)
		}
	}
	if get(func(in *cloudact.GetNodeTemplateInput) { in.Resources = []cluster.Amount{{Name: "a.b/c", Value: 1}} }).SizeDigest != plain.SizeDigest {
		t.Error("a device changes the basis")
	}
	configured := func(settings plan.NodeSettings) cluster.NodeTemplate {
		s.Settings = settings
		return get(func(in *cloudact.GetNodeTemplateInput) {
			in.Standalone, in.Ref, in.Group, in.Role = false, fixture.Ref, "worker", cluster.RoleWorker
		})
	}
	before := configured(plan.NodeSettings{})
	kubelet, volumes := configured(plan.NodeSettings{KubeletDigest: "x"}), configured(plan.NodeSettings{VolumesDigest: "x"})
	if kubelet.SizeDigest == before.SizeDigest || kubelet.Hardware != before.Hardware ||
		volumes.SizeDigest == before.SizeDigest || volumes.Hardware == before.Hardware {
		t.Errorf("before %+v, with another kubelet %+v, with other volumes %+v", before, kubelet, volumes)
	}
	if get(func(in *cloudact.GetNodeTemplateInput) { in.Zone, in.Labels = "other", []cluster.Tag{{Key: "a"}} }).SizeDigest != plain.SizeDigest {
		t.Error("zone and labels change the basis")
	}
	if less := plain.Allocatable.MemoryBytes - get(pages).Allocatable.MemoryBytes; less != 1<<30 {
		t.Errorf("1 GiB of huge pages take %d bytes", less)
	}
}

func TestSmallerAlternatives(t *testing.T) {
	flavors := []cloud.Flavor{
		{Name: "own", VCPUs: 4, MemoryMiB: 8, GPUs: 1},
		{Name: "equal", VCPUs: 4, MemoryMiB: 8, GPUs: 1},
		{Name: "larger", VCPUs: 8, MemoryMiB: 16, GPUs: 1},
		{Name: "cpus", VCPUs: 2, MemoryMiB: 16, GPUs: 1},
		{Name: "memory", VCPUs: 8, MemoryMiB: 4, GPUs: 1},
		{Name: "gpus", VCPUs: 4, MemoryMiB: 8},
		{Name: "radeon", VCPUs: 4, MemoryMiB: 8, GPUs: 1, GPUName: "AMD Radeon Pro V520"},
	}
	spec := func(own, other string, least int) cluster.Spec {
		return cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "g", Flavor: own, Min: least, Max: 2, Alternatives: []cluster.Alternative{{Flavor: other}}}}}
	}
	for name, tc := range map[string]struct {
		had, want cluster.Spec
		refused   int
	}{
		"equal":                  {want: spec("own", "equal", 0)},
		"larger":                 {want: spec("own", "larger", 0)},
		"only another zone":      {want: spec("own", "", 0)},
		"fewer CPUs":             {want: spec("own", "cpus", 0), refused: 1},
		"less memory":            {want: spec("own", "memory", 0), refused: 1},
		"no GPU":                 {want: spec("own", "gpus", 0), refused: 1},
		"another kind of GPU":    {want: spec("own", "radeon", 0), refused: 1},
		"a GPU more":             {want: spec("gpus", "radeon", 0)},
		"a fixed size":           {want: spec("own", "cpus", 2)},
		"the cluster has it":     {had: spec("own", "cpus", 0), want: spec("own", "cpus", 1)},
		"it has another":         {had: spec("own", "cpus", 0), want: spec("own", "memory", 0), refused: 1},
		"the own flavor is more": {had: spec("own", "equal", 0), want: spec("larger", "equal", 0), refused: 1},
	} {
		if got := cloudact.SmallerAlternatives(tc.had, tc.want, flavors); len(got) != tc.refused {
			t.Errorf("%s: %v", name, got)
		}
	}
}
