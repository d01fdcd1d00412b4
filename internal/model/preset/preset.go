// Package preset has Helm charts with values that fit clusters of Ichor, and with what else a cluster needs for them:
// config patches, ports between nodes, and other addons. Each is a YAML file.
package preset

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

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
	// CloudValues are more values on some clouds; they win over those of Addon.
	CloudValues []CloudValues `json:"cloudValues,omitempty"`
	// With are presets that the spec must have, too.
	With []string `json:"with,omitempty"`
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

// CloudValues are values for clusters on one cloud.
type CloudValues struct {
	Cloud  string `json:"cloud"`
	Inline string `json:"inline" text:"verbatim"`
}

// Port is a rule of the nodes' firewall, for nodes and pods.
type Port struct {
	Name     string   `json:"name"`
	Protocol string   `json:"protocol"`
	Ports    []string `json:"ports"`
}

// All returns all presets by name.
func All() map[string]Preset {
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
	for _, p := range All() {
		if p.Addon.Chart.Name == a.Chart.Name && !p.Addon.Permanent {
			return strings.Join(p.needs(a.Rendered.Preset != ""), "; ")
		}
	}
	return ""
}

// AllNeeds returns the other presets that a preset needs, and what has to exist beside the spec.
func (p Preset) AllNeeds() []string { return append(slices.Clone(p.With), p.needs(true)...) }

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
	return All()[a.Rendered.Preset].Policies
}

// Controller returns the container of an addon that needs a role; empty unless the addon came from such a preset.
func Controller(a cluster.Addon) string {
	if a.Rendered.Preset == "" {
		return ""
	}
	return All()[a.Rendered.Preset].Controller
}

// Expand replaces the presets of a spec by their settings, for the config contract of the cluster. Fields of the spec
// override those of a preset, and its values win over those of the preset. It returns problems of fields of the spec.
func Expand(c *cluster.Cluster, contract string) input.Problems {
	var out input.Problems
	if !slices.ContainsFunc(c.Spec.Addons, func(a cluster.Addon) bool { return a.Preset != "" }) {
		return nil
	}
	all, used := All(), map[string]bool{}
	for _, a := range c.Spec.Addons {
		used[a.Preset] = true
	}
	for i := range c.Spec.Addons {
		a := &c.Spec.Addons[i]
		p, ok := all[a.Preset]
		field := fmt.Sprintf("spec.addons[%d].preset", i)
		if a.Preset == "" || a.Rendered.From != "" { // a published spec has the settings already
			continue
		}
		if !ok {
			text := fmt.Sprintf("does not exist; %s shows all", remedy.ListPresets())
			if meant := decode.Closest(a.Preset, all); meant != "" {
				text = "does not exist; did you mean " + meant + "?"
			}
			out.Add(field, "%s", text)
			continue
		}
		if cloud := c.Spec.Cloud.Provider; len(p.Clouds) > 0 && !slices.Contains(p.Clouds, cloud) {
			out.Add(field, "is for clusters on %s, not on %s", strings.Join(p.Clouds, " and "), cloud)
		}
		for _, other := range p.With {
			if !used[other] {
				out.Add(field, "needs the preset %s, too", other)
			}
		}
		p.into(c, a, contract)
	}
	return out
}

// into sets what an addon does not set itself, and adds the patches of the preset to the spec.
func (p Preset) into(c *cluster.Cluster, a *cluster.Addon, contract string) {
	names := strings.NewReplacer("CLUSTER_NAME", c.Metadata.Name, "NODE_NETWORK", c.Spec.Network.PrivateCIDR(),
		"POD_NETWORK", cmp.Or(c.Spec.Network.PodCIDR, cluster.DefaultPodCIDR), "NODE_ADDRESSES", nodeAddresses(c.Spec.Network),
		"CONTROLLER_REPLICAS", strconv.Itoa(min(2, c.Spec.ControlPlane.Replicas)))
	a.Name, a.Permanent = cmp.Or(a.Name, p.Addon.Name, p.Name), a.Permanent || p.Addon.Permanent
	a.Namespace = cmp.Or(a.Namespace, p.Addon.Namespace)
	if a.Chart.File == "" {
		own := a.Chart
		a.Chart.Repository, a.Chart.Name = cmp.Or(own.Repository, p.Addon.Chart.Repository), cmp.Or(own.Name, p.Addon.Chart.Name)
		a.Chart.Version = cmp.Or(own.Version, p.Addon.Chart.Version)
		if a.Chart.Name == p.Addon.Chart.Name && a.Chart.Version == p.Addon.Chart.Version {
			a.Chart.SHA256 = cmp.Or(own.SHA256, p.Addon.Chart.SHA256)
		}
	}
	labels := maps.Clone(p.Addon.NamespaceLabels)
	if labels == nil {
		labels = map[string]string{}
	}
	maps.Copy(labels, a.NamespaceLabels)
	if a.NamespaceLabels = labels; len(labels) == 0 {
		a.NamespaceLabels = nil
	}
	var values []cluster.Source
	for _, v := range p.Addon.Values {
		values = append(values, cluster.Source{Inline: names.Replace(v.Inline)})
	}
	for _, v := range p.CloudValues {
		if v.Cloud == c.Spec.Cloud.Provider {
			values = append(values, cluster.Source{Inline: names.Replace(v.Inline)})
		}
	}
	a.Values, a.Preset, a.Rendered.Preset, a.Rendered.Patches = append(values, a.Values...), "", p.Name, p.ObjectPatches
	for _, patch := range p.Patches {
		list := &c.Spec.Talos.Patches
		if patch.ControlPlane {
			list = &c.Spec.ControlPlane.Patches
		}
		if patch.Contract == "" || patch.Contract == contract {
			*list = append(*list, cluster.Source{Inline: names.Replace(patch.Inline)})
		}
	}
	for _, port := range p.Ports {
		c.Spec.Talos.Patches = append(c.Spec.Talos.Patches, cluster.Source{Inline: names.Replace(port.rule())})
	}
}

// rule is the config document that opens a port. A pod calls its own node from its own address, and others from that of its node.
func (p Port) rule() string {
	return fmt.Sprintf(`apiVersion: v1alpha1
kind: NetworkRuleConfig
name: %s
portSelector: {ports: [%s], protocol: %s}
ingress: [{subnet: NODE_NETWORK}, {subnet: POD_NETWORK}]
`, p.Name, strings.Join(p.Ports, ", "), p.Protocol)
}
