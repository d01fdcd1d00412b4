package preset

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// addPatches adds the config patches of the preset, and the rules for its ports.
func (f facts) addPatches() {
	add := func(controlPlane bool, text string) {
		list := &f.c.Spec.Talos.Patches
		if controlPlane {
			list = &f.c.Spec.ControlPlane.Patches
		}
		if text = f.fill(text); strings.TrimSpace(text) != "" {
			*list = append(*list, cluster.Source{Inline: text})
		}
	}
	for _, patch := range f.preset.Patches {
		if patch.Contract == "" || patch.Contract == f.Contract {
			add(patch.ControlPlane, patch.Inline)
		}
	}
	for _, port := range f.preset.Ports {
		add(port.ControlPlane, port.rule())
	}
}

// rule is the config document that opens a port. A pod calls its own node from its own address, and others from that of its node.
func (p Port) rule() string {
	return fmt.Sprintf(`apiVersion: v1alpha1
kind: NetworkRuleConfig
name: %s
portSelector: {ports: [%s], protocol: %s}
ingress: [{subnet: {{.NodeNetwork}}}, {subnet: {{.PodNetwork}}}]
`, p.Name, strings.Join(p.Ports, ", "), p.Protocol)
}

// addExtensions adds those of the preset to each list of the spec. What a schematic or an image of the cloud contains is not known.
func (f facts) addExtensions() {
	s := &f.c.Spec
	if s.Talos.Schematic == "" {
		s.Talos.Extensions = withMissing(s.Talos.Extensions, f.preset.Extensions)
	}
	for i := range s.NodeGroups {
		g := &s.NodeGroups[i]
		if len(g.Extensions) > 0 {
			g.Extensions = withMissing(g.Extensions, f.preset.Extensions)
		}
		if len(f.preset.GPUExtensions) == 0 || g.Labels[cluster.GPULabel] == "" && (f.HasNVIDIA == nil || !f.HasNVIDIA(g.Flavor)) {
			continue
		}
		g.Labels = withLabel(g.Labels, cluster.GPULabel, "nvidia")
		has := s.TalosOf(g.Name)
		if has.Schematic == "" && g.Image == "" && !slices.ContainsFunc(has.Extensions, func(e string) bool { return strings.Contains(e, "nvidia") }) {
			g.Extensions = withMissing(has.Extensions, f.preset.GPUExtensions)
		}
	}
}

// addVolume gives the user volume of the preset to the nodes that lack it, as a folder of the system disk.
func (f facts) addVolume() {
	p, s := f.preset, &f.c.Spec
	if p.Volume == "" {
		return
	}
	folder := cluster.Source{Inline: "apiVersion: v1alpha1\nkind: UserVolumeConfig\nname: " + p.Volume + "\nvolumeType: directory\n"}
	onlyOwn := p.VolumeLabel != "" && f.HasOwnVolumes()
	for i := range s.NodeGroups {
		switch g := &s.NodeGroups[i]; {
		case onlyOwn && f.hasVolume(*g):
			g.Labels = withLabel(g.Labels, p.VolumeLabel, "true")
		case !onlyOwn && !f.hasVolume(*g):
			g.Patches = append(slices.Clip(g.Patches), folder)
		}
	}
	if !onlyOwn && (s.Cloud.HasPool() || len(s.NodeGroups) == 0) && !f.hasVolume(cluster.NodeGroup{Name: cluster.ControlPlaneGroup}) {
		s.ControlPlane.Patches = append(s.ControlPlane.Patches, folder)
	}
}

func withMissing(list, more []string) []string {
	return slices.Concat(list, slices.DeleteFunc(slices.Clone(more), func(e string) bool { return slices.Contains(list, e) }))
}

// withLabel returns a copy of labels in which a key has a value, unless it had one.
func withLabel(labels map[string]string, key, value string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, labels)
	out[key] = cmp.Or(out[key], value)
	return out
}
