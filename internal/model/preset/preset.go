// Package preset has Helm charts with values that fit clusters of Ichor, and with what else a cluster needs for them:
// config patches, ports between nodes, and other addons. Each is a YAML file, whose values, patches and objects are
// templates that ask facts about the cluster.
package preset

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

//go:embed *.yaml
var files embed.FS

// Preset is an addon with the settings of a cluster that it needs.
type Preset struct {
	// Name is that of the file.
	Name string `json:"-"`
	// Summary says what it is for.
	Summary string        `json:"summary" text:"free"`
	Addon   cluster.Addon `json:"addon"`
	// Clouds are those for which it is; none means all.
	Clouds []string `json:"clouds,omitempty"`
	// With are presets that the spec must have, too, except on the clouds WithoutOn.
	With      []string `json:"with,omitempty"`
	WithoutOn []string `json:"withoutOn,omitempty"`
	// Objects is a list of objects of the chart's own kinds. They become a second addon, since those kinds have to exist first.
	Objects string `json:"objects,omitempty" text:"verbatim"`
	// Privileged is a template that gives "true" if pods need the host only in some clusters.
	Privileged string `json:"privileged,omitempty" text:"verbatim"`
	// StorageClass is "cloud" or "own" for a preset that has one.
	StorageClass string `json:"storageClass,omitempty"`
	// Extensions are added to all nodes, and GPUExtensions to groups with NVIDIA's GPUs.
	Extensions    []string `json:"extensions,omitempty"`
	GPUExtensions []string `json:"gpuExtensions,omitempty"`
	// Volume is the user volume that nodes need. With VolumeLabel, the groups that have it get that label, and the others need none.
	Volume      string `json:"volume,omitempty"`
	VolumeLabel string `json:"volumeLabel,omitempty"`
	// Patches are config patches.
	Patches []Patch `json:"patches,omitempty"`
	// ObjectPatches become the Patches of the addon's cluster.Rendering.
	ObjectPatches string `json:"objectPatches,omitempty" text:"verbatim"`
	// Ports of the nodes are opened to the cluster.
	Ports []Port `json:"ports,omitempty"`
	// Controller is the container of its Deployment that needs permissions in the cloud. The provider has a policy with the preset's name.
	Controller string `json:"controller,omitempty"`
	// Policies take the place of that one on shared roles, as cloud.Roles names them. The worker attaches them.
	Policies []string `json:"policies,omitempty"`
	// Needs says what has to exist beside the spec.
	Needs string `json:"needs,omitempty" text:"free"`
	// Tried is the result of TestPresets of testsuite/e2e; nothing if the chart has not been applied.
	Tried Tried `json:"tried,omitzero"`
}

// Tried says what came of a chart on a simulated cluster, whose Kubernetes API is real and whose containers do not run.
type Tried struct {
	Version string `json:"version"`
	Objects int    `json:"objects"`
	// Clouds are those on whose clusters it was applied.
	Clouds []string `json:"clouds"`
	// Lacks says what was not healthy there, and why.
	Lacks string `json:"lacks,omitempty" text:"free"`
}

// Patch is a config patch for clusters with a config contract; without one for all.
type Patch struct {
	Contract string `json:"contract,omitempty"`
	// ControlPlane limits it to control planes: Talos refuses some documents on worker nodes.
	ControlPlane bool   `json:"controlPlane,omitempty"`
	Inline       string `json:"inline" text:"verbatim"`
}

const fromCloud = "cloud"

// Port is a rule of the nodes' firewall, for nodes and pods.
type Port struct {
	Name     string   `json:"name"`
	Protocol string   `json:"protocol"`
	Ports    []string `json:"ports"`
	// ControlPlane limits it to control planes.
	ControlPlane bool `json:"controlPlane,omitempty"`
}

// All returns all presets by name. Callers must not change their lists.
func All() map[string]Preset { return maps.Clone(all()) }

var all = sync.OnceValue(read)

func read() map[string]Preset {
	entries, err := files.ReadDir(".")
	if err != nil {
		panic("preset: " + err.Error()) // the folder is in the program
	}
	out := map[string]Preset{}
	for _, e := range entries {
		body, err := files.ReadFile(e.Name())
		p := Preset{Name: strings.TrimSuffix(e.Name(), ".yaml")}
		if err == nil {
			_, err = decode.Into(body, &p)
		}
		if err != nil {
			panic(fmt.Sprintf("preset: %s: %v", e.Name(), err)) // a test reads all
		}
		out[p.Name] = p
	}
	return out
}

// NeedsOf returns what an addon with the chart of a preset needs beside the spec; empty for others. A permanent addon only comes with
// a new cluster, which has it.
func NeedsOf(a cluster.Addon) string {
	for _, p := range all() {
		if p.Addon.Chart.Name == a.Chart.Name && !p.Addon.Permanent {
			return strings.Join(p.needs(a.Rendered.Preset != ""), "; ")
		}
	}
	return ""
}

// WithOn returns the other presets that a preset needs on a cloud.
func (p Preset) WithOn(cloud string) []string {
	if slices.Contains(p.WithoutOn, cloud) {
		return nil
	}
	return slices.Clone(p.With)
}

// AllNeeds returns those, and what has to exist beside the spec. The cloud may be empty.
func (p Preset) AllNeeds(cloud string) []string { return append(p.WithOn(cloud), p.needs(true)...) }

// needs are the role of a preset, unless the worker gives it that, and its Needs.
func (p Preset) needs(given bool) []string {
	var out []string
	if p.Controller != "" && !given {
		out = append(out, "a role for its controller in spec.iam.serviceAccounts")
	}
	if p.Needs != "" {
		out = append(out, p.Needs)
	}
	return out
}

// Policies returns what the role of a cluster's machines needs for an addon; nothing unless the addon came from a preset.
func Policies(a cluster.Addon) []string {
	if a.Rendered.Preset == "" {
		return nil
	}
	return all()[a.Rendered.Preset].Policies
}

// Controller returns the container of an addon that needs a role; empty unless the addon came from such a preset.
func Controller(a cluster.Addon) string {
	if a.Rendered.Preset == "" {
		return ""
	}
	return all()[a.Rendered.Preset].Controller
}

// Expand replaces the presets of a spec by their settings. Fields of the spec override those of a preset, and its values win over those of
// the preset. It returns problems of fields of the spec.
func Expand(c *cluster.Cluster, known Context) (out input.Problems) {
	f := facts{Context: known, c: c, written: slices.Clone(c.Spec.Addons)}
	for i, a := range f.written {
		p, ok := all()[a.Preset]
		field := fmt.Sprintf("spec.addons[%d]", i)
		if a.Preset == "" || a.Rendered.From != "" { // a published spec has the settings already
			continue
		}
		if !ok {
			text := fmt.Sprintf("does not exist; %s shows all", remedy.ListPresets())
			if meant := decode.Closest(a.Preset, all()); meant != "" {
				text = "does not exist; did you mean " + meant + "?"
			}
			out.Add(field+".preset", "%s", text)
			continue
		}
		if cloud := c.Spec.Cloud.Provider; len(p.Clouds) > 0 && !slices.Contains(p.Clouds, cloud) {
			out.Add(field+".preset", "is for clusters on %s, not on %s", strings.Join(p.Clouds, " and "), cloud)
		}
		for _, other := range p.WithOn(c.Spec.Cloud.Provider) {
			if !slices.ContainsFunc(f.written, func(o cluster.Addon) bool { return o.Preset == other || o.Rendered.Preset == other }) {
				out.Add(field+".preset", "needs the preset %s, too", other)
			}
		}
		if IsBuiltIn(p.Addon.Chart) && slices.ContainsFunc(f.written[:i], func(o cluster.Addon) bool { return o.Preset == a.Preset }) {
			out.Add(field+".preset", "is listed twice, and a cluster has room for one")
		}
		if p.Objects != "" && len(a.Addresses) == 0 {
			out.Add(field+".addresses", "is required: unused addresses of the machines' network, such as [192.168.1.240-192.168.1.250]")
		}
		f.preset, f.addon = p, a
		f.expand(i)
	}
	return out
}

// expand sets what an addon does not set itself, and gives the nodes what the preset needs of them.
func (f facts) expand(i int) {
	p, a := f.preset, &f.c.Spec.Addons[i]
	a.Name, a.Permanent = cmp.Or(a.Name, p.Addon.Name, p.Name), a.Permanent || p.Addon.Permanent
	a.Namespace = cmp.Or(a.Namespace, p.Addon.Namespace)
	if a.Chart == (cluster.Chart{}) && IsBuiltIn(p.Addon.Chart) {
		a.Chart.File = p.Addon.Chart.File
	} else if a.Chart.File == "" {
		own := a.Chart
		a.Chart.Repository, a.Chart.Name = cmp.Or(own.Repository, p.Addon.Chart.Repository), cmp.Or(own.Name, p.Addon.Chart.Name)
		a.Chart.Version = cmp.Or(own.Version, p.Addon.Chart.Version)
		if a.Chart.Name == p.Addon.Chart.Name && a.Chart.Version == p.Addon.Chart.Version {
			a.Chart.SHA256 = cmp.Or(own.SHA256, p.Addon.Chart.SHA256)
		}
	}
	for key, value := range p.Addon.NamespaceLabels {
		a.NamespaceLabels = withLabel(a.NamespaceLabels, key, value)
	}
	if f.fill(p.Privileged) == "true" {
		a.NamespaceLabels = withLabel(a.NamespaceLabels, "pod-security.kubernetes.io/enforce", "privileged")
	}
	var values []cluster.Source
	for _, v := range p.Addon.Values { // each cluster has as many, by which they are told from its own
		text := f.fill(v.Inline)
		if strings.TrimSpace(text) == "" {
			text = "{}\n"
		}
		values = append(values, cluster.Source{Inline: text})
	}
	a.Values, a.Preset, a.Rendered.Preset, a.Rendered.Patches = append(values, a.Values...), "", p.Name, p.ObjectPatches
	f.addPatches()
	f.addExtensions()
	f.addVolume()
	if p.Objects != "" {
		a.Addresses = nil
		f.c.Spec.Addons = append(f.c.Spec.Addons, cluster.Addon{
			Name: a.Name + "-addresses", Namespace: a.Namespace, NamespaceLabels: a.NamespaceLabels, Chart: cluster.Chart{File: builtIn + "objects"},
			Values: []cluster.Source{{Inline: "objects:\n" + f.fill(p.Objects)}}, Rendered: cluster.Rendering{Preset: p.Name},
		})
	}
}
