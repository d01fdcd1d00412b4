package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MayHave reports whether a group of a spec may have a machine with a flavor in a zone: its own or those of its
// alternatives. Values that are not known fit.
func MayHave(s cluster.Spec, group, flavor, zone string) bool {
	s = cluster.Cluster{Spec: s}.Normalise().Spec
	g := AsGroup(s.ControlPlane)
	if group != cluster.ControlPlaneGroup {
		g, _ = GroupNamed(s, group)
	}
	flavors, zones := FlavorsAndZones(g)
	return (flavor == "" || slices.Contains(flavors, flavor)) && (zone == "" || slices.Contains(zones, zone))
}

// AsGroup returns the settings of the control planes' machines as those of a node group.
func AsGroup(cp cluster.ControlPlane) cluster.NodeGroup {
	return cluster.NodeGroup{
		Name: cluster.ControlPlaneGroup, Flavor: cp.Flavor, DiskGiB: cp.DiskGiB, Zone: cp.Zone, Zones: cp.Zones, AntiAffinity: cp.AntiAffinity,
	}
}

// FlavorsAndZones returns the flavors and the zones in which a group may have machines, its alternatives included.
func FlavorsAndZones(g cluster.NodeGroup) (flavors, zones []string) {
	flavors, zones = []string{g.Flavor}, ZonesOf(g)
	for _, a := range g.Alternatives {
		if a.Flavor != "" {
			flavors = append(flavors, a.Flavor)
		}
		if a.Zone != "" {
			zones = append(zones, a.Zone)
		}
	}
	return flavors, zones
}

// ZonesOf returns the zones over which a group of a normalised spec spreads its machines.
func ZonesOf(g cluster.NodeGroup) []string {
	if len(g.Zones) > 0 {
		return slices.Clone(g.Zones)
	}
	return []string{g.Zone}
}
