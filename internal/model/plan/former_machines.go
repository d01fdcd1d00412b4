package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Withdrawn returns which flavors, zones and images the groups of the recorded spec may have, and those of the wanted
// one may not, each as "GROUP/flavor/NAME". The image of a group that runs the cluster's is empty.
func Withdrawn(was, want cluster.Spec) []string {
	was, want = cluster.Cluster{Spec: was}.Normalise().Spec, cluster.Cluster{Spec: want}.Normalise().Spec
	var out []string
	compare := func(group string, had, has cluster.NodeGroup) {
		flavors, zones := FlavorsAndZones(had)
		keptFlavors, keptZones := FlavorsAndZones(has)
		for _, k := range []struct {
			kind      string
			had, kept []string
		}{{"flavor", flavors, keptFlavors}, {"zone", zones, keptZones}, {"image", []string{had.Image}, []string{has.Image}}} {
			for _, value := range k.had {
				if !slices.Contains(k.kept, value) {
					out = append(out, group+"/"+k.kind+"/"+value)
				}
			}
		}
	}
	compare(cluster.ControlPlaneGroup, AsGroup(was.ControlPlane), AsGroup(want.ControlPlane))
	if spreads(was, want) {
		out = append(out, WithdrawnSpread)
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
func IsFormer(want cluster.Spec, withdrawn []string, m MachineTraits) bool {
	gone := func(kind, value string) bool { return slices.Contains(withdrawn, m.Group+"/"+kind+"/"+value) }
	g, found := GroupNamed(want, m.Group)
	switch {
	case !found && m.Group != cluster.ControlPlaneGroup:
		return false // the group is being removed
	case gone("flavor", m.Flavor) && !MayHave(want, m.Group, m.Flavor, ""), gone("zone", m.Zone) && !MayHave(want, m.Group, "", m.Zone):
		return true
	}
	// Of the cluster's images, nodes get another one by an upgrade.
	return m.Image != "" && m.Image != g.Image && (gone("image", m.Image) || g.Image != "" && gone("image", ""))
}
