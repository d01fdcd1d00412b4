package gitops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// mostMissed keeps the status of a source small. More parts than these are stored as one, which equals only the same parts.
const mostMissed = 32

// SpecAndPool has all that decides what the nodes of a cluster get. The pool is zero on a cloud.
type SpecAndPool struct {
	Spec cluster.Spec
	Pool cluster.Pool
}

// ChangeTarget is a cluster as a check has seen it.
type ChangeTarget struct {
	// Nodes has the group of each node.
	Nodes           map[string]string
	UnhealthyAddons []string
}

// MissedParts returns RolloutCheck.Missed. A node misses a setting that its group or its machine overrides, and one of another machine of
// the pool. A group misses a flavor or a zone while it may keep all its machines, and an unhealthy addon shows nothing about its change.
func MissedParts(was, want SpecAndPool, in ChangeTarget, read func(cluster.Source) decode.DocumentSettings) string {
	before, after := was.layers(read), want.layers(read)
	reached := map[string]bool{}
	for at, settings := range after {
		if _, existed := before[at]; !existed && at.machine != "" {
			continue
		}
		for _, path := range changedPaths(before[at], settings) {
			part := fmt.Sprintf("%q %t %s=%s", at.group, at.machine != "", path, settings[path])
			reached[part] = reached[part] || in.gets(at, path, after)
		}
	}
	missed := unusedPlaces(was.Spec, want.Spec)
	for part, got := range reached {
		if !got {
			missed = append(missed, part)
		}
	}
	for _, name := range plan.ChangedAddons(was.Spec, want.Spec) {
		if slices.Contains(in.UnhealthyAddons, name) {
			missed = append(missed, "addon "+name)
		}
	}
	if slices.Sort(missed); len(missed) > mostMissed {
		missed = []string{strings.Join(missed, "\n")}
	}
	for i, part := range missed {
		missed[i] = cluster.Digest([]byte(part))[:12]
	}
	return changeWith(missed)
}

// layer is where settings of nodes are written: for one machine, for one group, or else for all.
type layer struct{ group, machine string }

// layers returns the patches of each layer, with its image and its network as two more settings.
func (s SpecAndPool) layers(read func(cluster.Source) decode.DocumentSettings) map[layer]decode.DocumentSettings {
	out := map[layer]decode.DocumentSettings{}
	add := func(at layer, patches []cluster.Source, image ...string) {
		out[at] = mergedSettings(patches, read)
		if own := strings.TrimSpace(strings.Join(image, " ")); own != "" {
			out[at]["image"] = own
		}
	}
	add(layer{}, s.Spec.Talos.Patches, s.Spec.Talos.Contents()...)
	add(layer{group: cluster.ControlPlaneGroup}, s.Spec.ControlPlane.Patches)
	for _, g := range s.Spec.NodeGroups {
		add(layer{group: g.Name}, g.Patches, g.Talos().Contents()...)
	}
	for _, m := range s.Pool.Spec.Machines {
		if add(layer{machine: m.Name}, m.Patches, m.Schematic, m.Installer); m.Network != nil {
			out[layer{machine: m.Name}]["network"] = fmt.Sprint(*m.Network)
		}
	}
	return out
}

// gets reports whether a node has a layer, and no later one that overrides a path of it.
func (t ChangeTarget) gets(at layer, path string, layers map[layer]decode.DocumentSettings) bool {
	overrides := func(later layer) bool {
		for other := range layers[later] {
			if overlap(path, other) {
				return true
			}
		}
		return false
	}
	for node, group := range t.Nodes {
		own := []layer{{}, {group: group}, {machine: node}}
		if i := slices.Index(own, at); i >= 0 && !slices.ContainsFunc(own[i+1:], overrides) {
			return true
		}
	}
	return false
}

// unusedPlaces names the new flavors and zones of the groups that lose none, and so replace no machine.
func unusedPlaces(was, want cluster.Spec) (out []string) {
	replaced := plan.Withdrawn(was, want)
	for _, added := range plan.Withdrawn(want, was) {
		moves := slices.ContainsFunc(replaced, func(w cluster.Work) bool {
			return w.Group == added.Group && (w.Kind == added.Kind || w.Kind == cluster.WorkSpread && added.Kind == cluster.WorkZone)
		})
		if !moves {
			out = append(out, added.String())
		}
	}
	return out
}
