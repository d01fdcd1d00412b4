package check

import (
	"bytes"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// NeedsServiceConfigs reports whether a spec has an extension whose service waits for a document of a patch.
func NeedsServiceConfigs(s cluster.Spec) bool {
	return slices.ContainsFunc(s.NodeKinds(cluster.Pool{}), func(k cluster.NodeKind) bool { return catalog.GainsService(nil, s.TalosOf(k.Group).Extensions) })
}

// missingServiceConfigs finds extensions that no patch configures. patches has the documents of each; one that is not at hand may have any.
func missingServiceConfigs(s cluster.Spec, machines []cluster.NamedSource, patches map[string][]*yaml.Node) (ifNew input.Problems) {
	for _, k := range s.NodeKinds(cluster.Pool{}) {
		field := "spec.talos"
		if i := slices.IndexFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == k.Group && !g.Inherits("extensions") }); i >= 0 {
			field = at("spec.nodeGroups", i)
		}
		for _, e := range s.TalosOf(k.Group).Extensions {
			needs := catalog.NeedsOf(e)
			isConfig := func(d *yaml.Node) bool {
				return textAt(d, "kind") == "ExtensionServiceConfig" && textAt(d, "name") == needs.Service
			}
			has := func(p cluster.NamedSource) bool {
				return patches[p.Field] == nil || slices.ContainsFunc(patches[p.Field], isConfig)
			}
			if needs.Service == "" || s.HasOwnImage(k.Group) || slices.ContainsFunc(append(s.PatchesOf(k.Role, k.Group), machines...), has) {
				continue
			}
			var one input.Problems
			one.Add(field+".extensions", "has %s, without whose config a node does not finish booting; add this to %s.patches: "+
				"{inline: '{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: %s, %s}'}", e, field, needs.Service, needs.Example)
			if !slices.Contains(ifNew, one[0]) {
				ifNew = append(ifNew, one...)
			}
		}
	}
	return ifNew
}

// HasOpaqueImage reports whether a spec has a schematic or an image, whose extensions Ichor does not know.
func HasOpaqueImage(s cluster.Spec) bool {
	return slices.ContainsFunc(s.NodeKinds(cluster.Pool{}), func(k cluster.NodeKind) bool { return isOpaque(s, k.Group) })
}

func isOpaque(s cluster.Spec, group string) bool {
	return s.TalosOf(group).Schematic != "" || s.HasOwnImage(group)
}

// DroppedExtensionSettings finds groups that go from a list of extensions to such an image, and so would lose the kernel modules that Ichor has
// loaded for these. If the image has the same extensions, their nodes would not finish booting.
func DroppedExtensionSettings(had, want cluster.Spec, bodies map[string][]byte) (out input.Problems) {
	for _, k := range want.NodeKinds(cluster.Pool{}) {
		isNew := !slices.ContainsFunc(had.NodeKinds(cluster.Pool{}), func(o cluster.NodeKind) bool { return o.Group == k.Group })
		if isNew || !had.HasIsolation() || had.Talos.IsPlain() || isOpaque(had, k.Group) || !isOpaque(want, k.Group) {
			continue
		}
		for _, e := range had.TalosOf(k.Group).Extensions {
			modules := catalog.NeedsOf(e).Modules
			loads := func(p cluster.NamedSource) bool {
				return bodies[p.Field] == nil || bytes.Contains(bodies[p.Field], []byte(modules[0]))
			}
			if len(modules) > 0 && !slices.ContainsFunc(want.PatchesOf(k.Role, k.Group), loads) {
				out.Add("spec.talos", "group %s goes from %s to an image whose extensions Ichor does not know; if that has it, too, give the group the patch "+
					"{machine: {kernel: {modules: [{name: %s}]}}}; otherwise remove the extension in a change of its own",
					k.Group, e, strings.Join(modules, "}, {name: "))
			}
		}
	}
	return out
}
