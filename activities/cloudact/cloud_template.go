package cloudact

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// GetNodeTemplateInput describes the machines of a node group.
type GetNodeTemplateInput struct {
	Ref     cluster.Ref   `json:"ref"`
	Cloud   cluster.Cloud `json:"cloud"`
	Group   string        `json:"group"`
	Role    cluster.Role  `json:"role"`
	Zone    string        `json:"zone"`
	Flavor  string        `json:"flavor"`
	DiskGiB int           `json:"diskGiB"`
	// Mixed says that the group has several zones, or alternatives.
	Mixed bool `json:"mixed,omitempty"`
	// Standalone groups have no record: their labels, taints and further resources are given here, and the
	// kubelet is assumed to have Talos' defaults.
	Standalone bool             `json:"standalone,omitempty"`
	Labels     []cluster.Tag    `json:"labels,omitempty"`
	Taints     []cluster.Taint  `json:"taints,omitempty"`
	Resources  []cluster.Amount `json:"resources,omitempty"`
	// System names the image and the user data of a standalone group.
	System string `json:"system,omitempty"`
}

// GetNodeTemplate returns the resources, labels and taints that the next node of a group
// will have for the scheduler: the flavor's resources less those reserved by the hypervisor,
// the kernel, Talos and the kubelet. It reads only. Errors: Invalid when the account has no
// such flavor.
func (c *Cloud) GetNodeTemplate(ctx context.Context, in GetNodeTemplateInput) (cluster.NodeTemplate, error) {
	defer attempt.Heartbeat(ctx, "computing the node template")()
	var out cluster.NodeTemplate
	p, _, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return out, err
	}
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return out, err
	}
	at := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == in.Flavor })
	if at < 0 {
		return out, fault.New(fault.Invalid, "compute node template", "the cloud has no flavor %q", in.Flavor)
	}
	f := flavors[at]
	settings := plan.NodeSettings{Kubelet: plan.DefaultKubelet(in.Role), Labels: in.Labels, Taints: in.Taints}
	var extensions []string
	var own []cluster.Tag
	if !in.Standalone {
		r, _, err := activities.OpenRenderer(ctx, c.Store, c.Configs, in.Ref, nil)
		if err != nil {
			return out, err
		}
		if settings, out.Mixed, err = r.NextNode(ctx, in.Role, in.Group); err != nil {
			return out, err
		}
		g, _ := plan.GroupNamed(r.Rec.Spec, in.Group)
		os := r.Rec.Spec.TalosOf(in.Group)
		in.Resources, in.System, extensions = g.Amounts(), g.Image+" "+os.Schematic, os.Extensions
		if g.Image == "" && len(extensions) > 0 {
			own, out.Incomplete = c.extensionLabels(ctx, r.Rec.Pinned.TalosVersion, extensions)
		}
	}
	if l, ok := p.(cloud.AccountLabels); ok {
		account, err := l.AccountLabels(ctx, in.Zone)
		if err != nil {
			return out, err
		}
		own = append(own, account...)
	}
	settings.Kubelet.ExtraResources = plan.FurtherResources(f.Arch, settings.Kubelet.ExtraResources, in.Resources)
	known, _ := catalog.Named(in.Cloud.Provider)
	guest := plan.MachineSize{VCPUs: f.VCPUs, MemoryMiB: known.GuestMemoryMiB(f.MemoryMiB), DiskGiB: in.DiskGiB, GPUs: f.GPUs, GPUResource: gpuResource(f)}
	out.Capacity, out.Allocatable = plan.EstimateNodeResources(guest, settings.Kubelet)
	out.Labels = templateLabels(p, in, f, append(own, settings.Labels...))
	out.Taints, out.ExtraResources, out.Mixed = slices.Clone(settings.Taints), settings.Kubelet.ExtraResources, in.Mixed || out.Mixed
	pages := slices.DeleteFunc(slices.Clone(out.ExtraResources), func(a cluster.Amount) bool { return !a.IsHugePages() })
	out.Hardware = shortDigest(in.Cloud.Provider, f.Name, in.System, out.Capacity.MemoryBytes, out.Capacity.StorageBytes, settings.VolumesDigest)
	out.SizeDigest = shortDigest(out.Hardware, extensions, out.Capacity, out.Allocatable, pages, settings.KubeletDigest)
	return out, nil
}

// extensionsTimeout limits the question to the Image Factory, for which a group without a template waits.
const extensionsTimeout = 10 * time.Second

// extensionLabels asks the Image Factory. A group needs no factory to grow, so an error only leaves these labels out. again says
// that another attempt may get them.
func (c *Cloud) extensionLabels(ctx context.Context, version string, names []string) (labels []cluster.Tag, again bool) {
	asking, cancel := attempt.Within(ctx, extensionsTimeout)
	defer cancel()
	labels, err := c.Factory.ExtensionLabels(asking, version, names)
	if err != nil {
		activity.GetLogger(ctx).Warn("the node template lacks the labels of Talos' extensions", "error", err)
	}
	return labels, fault.Is(err, fault.Unavailable, fault.RateLimited)
}

func shortDigest(parts ...any) string {
	sum := sha256.Sum256(fmt.Appendln(nil, parts...))
	return hex.EncodeToString(sum[:8])
}

// gpuResource returns the name of the resource under which Kubernetes counts a flavor's GPUs.
func gpuResource(f cloud.Flavor) string {
	if strings.Contains(strings.ToLower(f.GPUName), "amd") {
		return "amd.com/gpu"
	}
	return "nvidia.com/gpu"
}

// templateLabels returns the labels that a node gets from its kubelet, from the cloud's
// controllers and from its config, sorted by key.
func templateLabels(p cloud.Provider, in GetNodeTemplateInput, f cloud.Flavor, own []cluster.Tag) []cluster.Tag {
	labels := map[string]string{
		"kubernetes.io/os":            "linux",
		"kubernetes.io/arch":          f.Arch,
		FlavorLabel:                   f.Name,
		"topology.kubernetes.io/zone": in.Zone,
	}
	if l, ok := p.(cloud.NodeLabels); ok {
		for _, t := range l.NodeLabels(in.Zone) {
			labels[t.Key] = t.Value
		}
	}
	// Kubelet and cloud controllers set the deprecated names, too. An autoscaler balances
	// groups only if their nodes have the same labels.
	for old, now := range oldLabels {
		labels[old] = labels[now]
	}
	for _, t := range own {
		labels[t.Key] = t.Value
	}
	out := make([]cluster.Tag, 0, len(labels))
	for k, v := range labels {
		if v != "" || slices.ContainsFunc(own, func(t cluster.Tag) bool { return t.Key == k }) {
			out = append(out, cluster.Tag{Key: k, Value: v})
		}
	}
	slices.SortFunc(out, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// FlavorLabel is where cloud controllers write the flavor of a node.
const FlavorLabel = "node.kubernetes.io/instance-type"

// oldLabels maps deprecated labels that nodes still get to the current ones (kubelet,
// initialNode; cloud-provider, node controller).
var oldLabels = map[string]string{
	"beta.kubernetes.io/os":                    "kubernetes.io/os",
	"beta.kubernetes.io/arch":                  "kubernetes.io/arch",
	"beta.kubernetes.io/instance-type":         FlavorLabel,
	"failure-domain.beta.kubernetes.io/zone":   "topology.kubernetes.io/zone",
	"failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
}

// AdoptMachinesInput names machines that Ichor did not create.
type AdoptMachinesInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	Owner cloud.Owner   `json:"owner"`
	Role  cluster.Role  `json:"role"`
	// Tag and Also are tags that the machines have.
	Tag  cluster.Tag   `json:"tag"`
	Also []cluster.Tag `json:"also,omitempty"`
}

// AdoptMachines adds machines that Ichor did not create, and that have the given tag, to a
// node group by tagging them, and returns all machines of the owner. Machines that belong to
// a group already are not changed. Safe to repeat. Errors: Invalid when the cloud does not
// support it.
func (c *Cloud) AdoptMachines(ctx context.Context, in AdoptMachinesInput) ([]cloud.Machine, error) {
	defer attempt.Heartbeat(ctx, "adopting machines")()
	p, _, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return nil, err
	}
	a, ok := p.(cloud.Adopter)
	if !ok {
		return nil, fault.New(fault.Invalid, "adopt machines", "machines of cloud %q cannot be adopted", in.Cloud.Provider)
	}
	return a.AdoptMachines(ctx, cloud.AdoptRequest{Owner: in.Owner, Role: in.Role, Tag: in.Tag, Also: in.Also})
}
