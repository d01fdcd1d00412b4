package driftplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// GroupMachine is a machine as its group knows it.
type GroupMachine struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Group string `json:"group"`
	// Joined says that it has been a node. Former says that it was made of other settings than its group has.
	Joined bool `json:"joined,omitempty"`
	Former bool `json:"former,omitempty"`
}

// CloudMachine is a machine as the cloud lists it. Empty texts and sizes are not known.
type CloudMachine struct {
	ID, Flavor, Zone, Image string
	DiskGiB                 int
	// DataGiB is the size of its data disks together. It is known if DiskGiB is.
	DataGiB int
	Stopped bool
	// Detailed says that the cloud shows Spot, AntiAffinity and Networks.
	Detailed, Spot, AntiAffinity bool
	Networks                     []string
}

// MachineDrift compares the machines of a cluster's groups with a complete list of the cloud's, and their number with
// the spec.
func MachineDrift(name string, s cluster.Spec, groups []string, members []GroupMachine, machines []CloudMachine) []Difference {
	var out []Difference
	var planeZones []string
	s = cluster.Cluster{Spec: s}.Normalise().Spec
	size, joined := map[string]int{}, map[string]int{}
	for _, m := range members {
		if size[m.Group]++; m.Joined {
			joined[m.Group]++
		}
		d := Difference{Where: "node " + m.Name, Remedy: remedy.Replace(name, m.Name)}
		restored := m.Group == cluster.ControlPlaneGroup && !s.AddsControlPlanes()
		if restored {
			d.Remedy = plan.OnlyByRestore(name)
		}
		i := slices.IndexFunc(machines, func(c CloudMachine) bool { return c.ID == m.ID })
		switch {
		case !m.Joined:
			continue // it is being made, or the group says why not
		case i < 0:
			d.What, d.Check = "its machine was deleted", plan.CheckSize
			if m.Group != cluster.ControlPlaneGroup {
				d.Correctable, d.Remedy = true, "its group replaces it soon; at once: "+RemedyApply
			}
		case machines[i].Stopped:
			d.What = "its machine was stopped"
			d.Remedy = "start it in the cloud, or: " + d.Remedy
		case m.Former && restored:
			d.What = "its machine has former settings of its group"
		case m.Former:
			d.What = "its machine has former settings of its group"
			d.Blocks, d.Remedy = true, RemedyApply
		default:
			out = append(out, settingsDrift(name, s, m, machines[i])...)
			if m.Group == cluster.ControlPlaneGroup {
				planeZones = append(planeZones, machines[i].Zone)
			}
			continue
		}
		out = append(out, d)
	}
	for _, g := range groups {
		out = append(out, sizeDrift(name, s, g, size[g], joined[g])...)
	}
	return append(out, spreadDrift(s.ControlPlane, planeZones)...)
}

// machineChecks compare a machine with its group. They return whether it differs, what it is, and the setting by which control planes would be so.
var machineChecks = []struct {
	plan.Check
	look func(g cluster.NodeGroup, m CloudMachine) (differs bool, what, setting string)
}{
	{plan.CheckFlavor, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		flavors, _ := plan.FlavorsAndZones(g)
		return m.Flavor != "" && !slices.Contains(flavors, m.Flavor), "is a " + m.Flavor + ", which its group does not have", "flavor: " + m.Flavor
	}},
	{plan.CheckZone, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		_, zones := plan.FlavorsAndZones(g)
		return m.Zone != "" && !slices.Contains(zones, m.Zone), "is in the zone " + m.Zone + ", which its group does not have",
			zonesSetting(append(plan.ZonesOf(g), m.Zone))
	}},
	{plan.CheckDisk, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		return m.DiskGiB != 0 && m.DiskGiB != g.DiskGiB, fmt.Sprintf("has a disk of %d GiB instead of %d", m.DiskGiB, g.DiskGiB),
			fmt.Sprint("diskGiB: ", m.DiskGiB)
	}},
	{plan.CheckDisk, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		want := 0
		for _, d := range g.DataDisks {
			want += d.SizeGiB
		}
		return m.DiskGiB != 0 && m.DataGiB != want, fmt.Sprintf("has %d GiB of data disks instead of %d", m.DataGiB, want), ""
	}},
	{plan.CheckImage, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) { // nodes leave the cluster's images by upgrades
		return m.Image != "" && g.Image != "" && m.Image != g.Image, "has the image " + m.Image + " instead of " + g.Image, ""
	}},
	{plan.CheckSpot, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		return m.Detailed && m.Spot != g.Spot, isOrNot(m.Spot) + " a spot instance", ""
	}},
	{plan.CheckNetworks, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) {
		lacks := slices.DeleteFunc(slices.Clone(g.Networks), func(id string) bool { return slices.Contains(m.Networks, strings.ToLower(id)) })
		return m.Detailed && len(lacks) > 0, "is not in the network " + strings.Join(lacks, ", "), ""
	}},
	{plan.CheckAntiAffinity, func(g cluster.NodeGroup, m CloudMachine) (bool, string, string) { // the zones of alternatives have no placement groups
		return m.Detailed && slices.Contains(plan.ZonesOf(g), m.Zone) && m.AntiAffinity != *g.AntiAffinity,
			isOrNot(m.AntiAffinity) + " in a placement group", fmt.Sprint("antiAffinity: ", m.AntiAffinity)
	}},
}

func isOrNot(is bool) string {
	if is {
		return "is"
	}
	return "is not"
}

// settingsDrift compares a machine with its group in a normalised spec. No change replaces it for such a difference, so most are tolerated.
func settingsDrift(name string, s cluster.Spec, member GroupMachine, m CloudMachine) (out []Difference) {
	g, found := plan.GroupNamed(s, member.Group)
	plane := member.Group == cluster.ControlPlaneGroup
	if plane {
		g = plan.AsGroup(s.ControlPlane)
	} else if !found {
		return []Difference{{Where: "node " + member.Name, What: "its group is not in the spec", Remedy: RemedyApply, Blocks: true}}
	}
	for _, c := range machineChecks {
		differs, what, setting := c.look(g, m)
		if !differs {
			continue
		}
		moves := plane && c.Check == plan.CheckZone
		d := Difference{
			Where: "node " + member.Name, What: "its machine " + what, Remedy: remedy.Renew(name, member.Name),
			Check: c.Check, Group: member.Group, Tolerated: slices.Contains(plan.Lenient, c.Check) && !moves,
		}
		switch {
		case plane && !s.AddsControlPlanes():
			d.Remedy = plan.OnlyByRestore(name)
		case moves || plane && s.ControlPlane.Replicas == 1 && setting != "":
			d.Remedy = remedy.RenewControlPlanes(setting)
		}
		out = append(out, d)
	}
	return out
}

// sizeDrift compares the number of machines of a group with the spec. Only those that have joined count towards its min.
func sizeDrift(name string, s cluster.Spec, group string, size, joined int) []Difference {
	d := Difference{Where: "group " + group, Remedy: RemedyApply, Check: plan.CheckSize}
	g, _ := plan.GroupNamed(s, group)
	switch want := s.ControlPlane.Replicas; {
	case group == cluster.ControlPlaneGroup && size > want:
		d.What, d.Blocks = fmt.Sprintf("%s instead of %d", phrase.Count(size, "control plane"), want), true
		d.Remedy = RemedyApply + ", which asks before it deletes any"
	case group == cluster.ControlPlaneGroup && size != want:
		d.What, d.Correctable = fmt.Sprintf("%s instead of %d", phrase.Count(size, "control plane"), want), true
	case group == cluster.ControlPlaneGroup && joined < want:
		d.What, d.Remedy = fmt.Sprintf("%s instead of %d", phrase.Count(joined, "joined control plane"), want), "see: "+remedy.Status(name)
		d.Watched = true
	case group == cluster.ControlPlaneGroup:
		return nil
	case size > g.Max:
		d.What, d.Remedy = fmt.Sprintf("%s, more than its max of %d", phrase.Count(size, "machine"), g.Max), RemedyApply+", which asks before it deletes any"
	case joined < g.Min:
		d.What = fmt.Sprintf("%s, fewer than its min of %d", phrase.Count(joined, "machine"), g.Min)
		d.Remedy, d.Watched = "its group creates them; if it cannot, see why: "+remedy.Status(name), true
	default:
		return nil
	}
	return []Difference{d}
}

// spreadDrift compares the zones of all control planes with an even spread. It is tolerated, since a zone may have had no capacity.
func spreadDrift(cp cluster.ControlPlane, zones []string) []Difference {
	if len(zones) != cp.Replicas || len(plan.ExcessInZones(cp, zones)) == 0 {
		return nil
	}
	in := map[string]int{}
	for _, z := range zones {
		in[z]++
	}
	var counts []string
	for _, z := range cp.Zones {
		counts = append(counts, fmt.Sprintf("%d in %s", in[z], z))
	}
	emptiest := slices.MinFunc(cp.Zones, func(a, b string) int { return in[a] - in[b] })
	others := slices.DeleteFunc(slices.Clone(cp.Zones), func(z string) bool { return z == emptiest })
	return []Difference{{
		Where: "group " + cluster.ControlPlaneGroup, What: "is not spread evenly: " + strings.Join(counts, ", "),
		Remedy: remedy.RenewControlPlanes(zonesSetting(others)), Check: plan.CheckSpread, Group: cluster.ControlPlaneGroup, Tolerated: true,
	}}
}

func zonesSetting(zones []string) string { return "zones: [" + strings.Join(zones, ", ") + "]" }
