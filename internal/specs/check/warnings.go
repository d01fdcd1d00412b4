package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Warnings returns what a valid spec asks of the Cluster Autoscaler that it cannot do: it takes all nodes of a group for
// equal. Groups of a fixed size are not its business.
func Warnings(s cluster.Spec) []plan.Refusal {
	known, _ := catalog.Named(s.Cloud.Provider)
	var out []plan.Refusal
	warn := func(field, reason string) {
		if reason != "" {
			out = append(out, plan.Refusal{Field: field, Reason: reason})
		}
	}
	for i, g := range s.NodeGroups {
		if g.Min == g.Max {
			continue
		}
		field, zones := at("spec.nodeGroups", i), g.Zones
		if len(zones) == 0 {
			zones = []string{cmp.Or(g.Zone, s.Cloud.Zone)}
		}
		if own, _ := s.Updates.Of(g.Name); len(g.DataDisks) > 0 && !own.DeleteLocalVolumes {
			warn(field+".dataDisks", "no scale-down deletes a machine with such disks, so the group only grows; if their data may be lost, add "+
				"{group: "+g.Name+", deleteLocalVolumes: true} to spec.updates.groups")
		}
		if len(zones) > 1 {
			warn(field+".zones", "the autoscaler cannot choose the zone of a machine, so a pod that needs one zone, as with a volume, may stay pending; "+
				"make a group for each zone")
		}
		for j, a := range g.Alternatives {
			if a.Flavor != "" && a.Flavor != g.Flavor {
				warn(at(field+".alternatives", j)+".flavor", otherSize(known, g.Flavor, a.Flavor))
			}
			if a.Zone != "" && !slices.Contains(zones, a.Zone) && hasVolumes(s) {
				warn(at(field+".alternatives", j)+".zone", "a pod with a volume in "+zones[0]+" cannot use a machine in "+a.Zone+
					", and the autoscaler expects more like it; make a group for each zone")
			}
		}
	}
	return out
}

// otherSize says what follows from an alternative of another size, as far as the names tell; "" for one of the same.
func otherSize(k catalog.Cloud, own, other string) string {
	var a, b catalog.Size
	var knowsOwn, knowsOther bool
	if k.SizeOf != nil {
		a, knowsOwn = k.SizeOf(own)
		b, knowsOther = k.SizeOf(other)
	}
	const remedy = "use a flavor of the same size, or put this one in a separate group"
	switch {
	case !knowsOwn || !knowsOther || a.Class != b.Class:
		return fmt.Sprintf("the autoscaler assumes that all nodes of a group are identical; check that %s has the CPUs, memory and GPUs of %s", other, own)
	case b.CPUs < a.CPUs || b.Memory < a.Memory:
		return fmt.Sprintf("%s is smaller than %s, so pods may not fit; it is refused unless the group has it already; %s", other, own, remedy)
	case a != b:
		return fmt.Sprintf("%s is larger than %s: while the group has such a node, the autoscaler may add machines for pods that fit no other; %s",
			other, own, remedy)
	}
	return ""
}

// hasVolumes reports whether the names of addons or manifests tell of a driver for volumes. Without one, a machine in another
// zone during a shortage is better than none.
func hasVolumes(s cluster.Spec) bool {
	return slices.ContainsFunc(s.Addons, func(a cluster.Addon) bool { return strings.Contains(a.Preset+" "+a.Name+" "+a.Chart.Name, "csi") }) ||
		slices.ContainsFunc(s.Manifests, func(m cluster.Manifest) bool { return strings.Contains(m.Name, "csi") })
}
