package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Withdrawn returns which flavors, zones and images the groups of the recorded spec may have, and those of the wanted
// one may not, as work that replaces their machines.
func Withdrawn(was, want cluster.Spec) []cluster.Work {
	was, want = cluster.Cluster{Spec: was}.Normalise().Spec, cluster.Cluster{Spec: want}.Normalise().Spec
	var out []cluster.Work
	compare := func(group string, had, has cluster.NodeGroup) {
		flavors, zones := FlavorsAndZones(had)
		keptFlavors, keptZones := FlavorsAndZones(has)
		for _, k := range []struct {
			kind      cluster.WorkKind
			had, kept []string
		}{{cluster.WorkFlavor, flavors, keptFlavors}, {cluster.WorkZone, zones, keptZones}, {cluster.WorkImage, []string{had.Image}, []string{has.Image}}} {
			for _, name := range Except(k.had, k.kept) {
				out = append(out, cluster.Work{Kind: k.kind, Group: group, Name: name})
			}
		}
	}
	compare(cluster.ControlPlaneGroup, AsGroup(was.ControlPlane), AsGroup(want.ControlPlane))
	if spreads(was, want) {
		out = append(out, cluster.Work{Kind: cluster.WorkSpread, Group: cluster.ControlPlaneGroup})
	}
	for _, g := range want.NodeGroups {
		if old, ok := GroupNamed(was, g.Name); ok {
			compare(g.Name, old, g)
		}
	}
	return out
}

// MachineTraits is what a machine keeps for life, as its cloud says it. Empty values are not known.
type MachineTraits struct{ Group, Flavor, Zone, Image string }

// IsFormer reports whether a machine has a flavor, a zone or an image that was withdrawn from its group and is not
// wanted again. A machine that was never as a spec says stays: its zone may be older than the spec, and people change
// flavors in the cloud's console.
func IsFormer(want cluster.Spec, withdrawn []cluster.Work, m MachineTraits) bool {
	gone := func(kind cluster.WorkKind, name string) bool {
		return slices.Contains(withdrawn, cluster.Work{Kind: kind, Group: m.Group, Name: name})
	}
	g, found := GroupNamed(want, m.Group)
	switch {
	case !found && m.Group != cluster.ControlPlaneGroup:
		return false // the group is being removed
	case gone(cluster.WorkFlavor, m.Flavor) && !MayHave(want, m.Group, m.Flavor, ""), gone(cluster.WorkZone, m.Zone) && !MayHave(want, m.Group, "", m.Zone):
		return true
	}
	// Of the cluster's images, nodes get another one by an upgrade.
	return m.Image != "" && m.Image != g.Image && (gone(cluster.WorkImage, m.Image) || g.Image != "" && gone(cluster.WorkImage, ""))
}
