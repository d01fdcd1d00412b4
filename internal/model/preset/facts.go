package preset

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Context is what presets need to know beside the spec.
type Context struct {
	// Contract is the config contract of the cluster.
	Contract string
	// Machines are the names in the pool.
	Machines []string
	// HasVolume reports whether the patches of a group define a user volume, and HasNVIDIA whether a flavor has GPUs of that vendor. Each may be nil.
	HasVolume func(group, name string) bool
	HasNVIDIA func(flavor string) bool
}

// facts are what the templates of a preset can ask about the cluster.
type facts struct {
	Context
	c *cluster.Cluster
	// written are the addons before their expansion, and addon is the one that is expanded.
	written []cluster.Addon
	addon   cluster.Addon
	preset  Preset
}

// fill executes a template of a preset.
func (f facts) fill(text string) string {
	asJSON := func(v any) (string, error) {
		out, err := json.Marshal(v)
		return string(out), err
	}
	var out strings.Builder
	t := template.Must(template.New(f.preset.Name).Funcs(template.FuncMap{"json": asJSON, "min": func(a, b int) int { return min(a, b) }}).Parse(text))
	if err := t.Execute(&out, f); err != nil {
		panic("preset: " + err.Error()) // a test executes all
	}
	return out.String()
}

func (f facts) Name() string          { return f.c.Metadata.Name }
func (f facts) Provider() string      { return f.c.Spec.Cloud.Provider }
func (f facts) ControlPlanes() int    { return f.c.Spec.ControlPlane.Replicas }
func (f facts) HasEtcd() bool         { return f.c.Normalise().Spec.Datastore == cluster.DefaultDatastore }
func (f facts) NodeNetwork() string   { return f.c.Spec.Network.PrivateCIDR() }
func (f facts) PodNetwork() string    { return f.c.Normalise().Spec.Network.PodCIDR }
func (f facts) NodeAddresses() string { return nodeAddresses(f.c.Spec.Network) }
func (f facts) Namespace() string     { return f.addon.Namespace }
func (f facts) Addresses() []string   { return f.addon.Addresses }

// Has reports whether the spec has a preset, or an addon with a chart of that name.
func (f facts) Has(name string) bool {
	return slices.ContainsFunc(f.written, func(a cluster.Addon) bool {
		return a.Preset == name || a.Rendered.Preset == name || a.Chart.Name == name
	})
}

// HasBalancer reports whether Services of the type LoadBalancer get an address.
func (f facts) HasBalancer() bool {
	return !f.c.Spec.Cloud.HasPool() || f.Has("metallb") || f.Has("kube-vip")
}

// Nodes is the least number of nodes that the cluster has.
func (f facts) Nodes() int {
	n := f.ControlPlanes()
	for _, g := range f.c.Spec.NodeGroups {
		n += g.Min
	}
	return n
}

// DefaultClass is the preset whose storage class is the default: that of the cloud, or else the first one; empty if there is none.
func (f facts) DefaultClass() (name string) {
	for _, a := range slices.Backward(f.written) {
		p := all()[a.Preset+a.Rendered.Preset]
		if p.StorageClass == fromCloud {
			return p.Name
		} else if p.StorageClass != "" {
			name = p.Name
		}
	}
	return name
}

// Taints are those of all groups, each once.
func (f facts) Taints() (out []cluster.Taint) {
	for _, g := range f.c.Normalise().Spec.NodeGroups {
		for _, t := range g.Taints {
			if t.Value = ""; !slices.Contains(out, t) {
				out = append(out, t)
			}
		}
	}
	slices.SortFunc(out, func(a, b cluster.Taint) int { return strings.Compare(a.Key+" "+a.Effect, b.Key+" "+b.Effect) })
	return out
}

// serial is the end of a name by which the machines of a pool usually differ.
var serial = regexp.MustCompile(`(-)[0-9a-f]*[0-9][0-9a-f]*$|[0-9]+$`)

// MachineNames is an expression for the names of the pool's machines, and for further ones that are numbered like them.
func (f facts) MachineNames() string {
	var forms []string
	for _, name := range f.Machines {
		forms = append(forms, serial.ReplaceAllString(regexp.QuoteMeta(name), "${1}[0-9a-f]+"))
	}
	slices.Sort(forms)
	return "(" + strings.Join(slices.Compact(forms), "|") + ")"
}

// hasVolume reports whether the nodes of a group have the preset's user volume without it.
func (f facts) hasVolume(g cluster.NodeGroup) bool {
	return slices.ContainsFunc(g.DataDisks, func(d cluster.DataDisk) bool { return d.Name == f.preset.Volume }) ||
		f.HasVolume != nil && f.HasVolume(g.Name, f.preset.Volume)
}

// HasOwnVolumes reports whether a node group has it.
func (f facts) HasOwnVolumes() bool { return slices.ContainsFunc(f.c.Spec.NodeGroups, f.hasVolume) }

// VolumeNodes is the least number of nodes with workloads that keep data in that volume, and at least 1.
func (f facts) VolumeNodes() (n int) {
	if len(f.c.Spec.NodeGroups) == 0 {
		return max(f.ControlPlanes(), 1)
	}
	for _, g := range f.c.Spec.NodeGroups {
		if f.hasVolume(g) || !f.HasOwnVolumes() {
			n += g.Min
		}
	}
	return max(n, 1)
}
