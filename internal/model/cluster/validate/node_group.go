package validate

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func checkRepair(field, setting string, role cluster.Role, p *input.Problems) {
	values := "auto, never"
	if role == cluster.RoleWorker {
		values = "auto, reboot, never"
	}
	switch after, err := time.ParseDuration(setting); {
	case setting == cluster.RepairReboot && role != cluster.RoleWorker:
		p.Add(field, "cannot be reboot, since repair reboots no control plane; use never to be notified, or auto to replace a lost one")
	case setting == "", setting == cluster.RepairAuto, setting == cluster.RepairNever, setting == cluster.RepairReboot:
	case err != nil || after < cluster.MinRepairAfter:
		p.Add(field, "must be %s, or a time span of at least 5m, for example 20m", values)
	}
}

// checkResources allows what Kubernetes calls extended resources, and huge pages.
func checkResources(field string, resources map[string]string, p *input.Problems) {
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		at := input.JoinField(field, name)
		value, whole := cluster.ParseQuantity(resources[name])
		text, huge := strings.CutPrefix(name, cluster.HugePagesPrefix)
		page, sized := cluster.ParseQuantity(text)
		domain, _, named := strings.Cut(name, "/")
		switch {
		case badQualifiedName(name) != "":
			p.Add(at, "%s", badQualifiedName(name))
		case huge && (!sized || page < 1024 || page&(page-1) != 0 || cluster.HugePages(page) != name):
			p.Add(at, "does not name a page size; write hugepages-2Mi or hugepages-1Gi")
		case !huge && (!named || strings.HasSuffix("."+domain, ".kubernetes.io")):
			p.Add(at, "must be huge pages, or have a domain other than kubernetes.io, as example.com/device has; "+
				"CPU, memory, storage and pods follow from flavor, disk and patches")
		case !whole:
			p.Add(at, "must be a whole number with an optional unit, for example 4 or 2Gi")
		case huge && value%page != 0:
			p.Add(at, "must be the memory of all pages, a multiple of %s", text)
		}
	}
}

func checkGroups(s cluster.Spec, p *input.Problems) {
	if len(s.NodeGroups) > MaxGroups {
		p.Add("spec.nodeGroups", "has %d groups; the limit is %d", len(s.NodeGroups), MaxGroups)
	}
	seen := map[string]int{}
	for i, g := range s.NodeGroups {
		field := input.Indexed("spec.nodeGroups", i)
		if g.Name == cluster.ControlPlaneGroup {
			p.Add(field+".name", "%s is the name of the control plane's own group", cluster.ControlPlaneGroup)
		} else {
			Name(p, "spec.nodeGroups", i, g.Name, MaxGroupName, seen)
		}
		if s.Talos.Schematic != "" && g.Inherits("schematic") && len(g.KernelArgs) > 0 {
			p.Add(field+".kernelArgs", "cannot be added to spec.talos.schematic; list the group's extensions beside them, or give it a schematic")
		}
		checkNodeGroup(g, field, s.Cloud.HasPool(), p)
	}
}

func checkNodeGroup(g cluster.NodeGroup, field string, onPool bool, p *input.Problems) {
	checkScaling(g, field, p)
	checkLabels(field+".labels", g.Labels, onPool, p)
	checkTaints(field+".taints", g.Taints, p)
	checkSources(field+".patches", g.Patches, p)
	checkDataDisks(field+".dataDisks", g.DataDisks, onPool, p)
	checkRepair(field+".repair", g.Repair, cluster.RoleWorker, p)
}

// Limits of data disks. Talos puts "u-" before the name in the label of a partition, and EBS has no larger volumes.
const maxDataDisks, maxDataDiskName, maxDataDiskGiB = 8, 34, 16 << 10

func checkDataDisks(field string, disks []cluster.DataDisk, onPool bool, p *input.Problems) {
	switch {
	case len(disks) > 0 && onPool:
		p.Add(field, "is for clouds, since the machines of a pool have their disks; remove it, and add this to the group's patches: "+
			"{inline: '{apiVersion: v1alpha1, "+
			`kind: UserVolumeConfig, name: data, provisioning: {diskSelector: {match: "!system_disk"}, minSize: 10GiB, grow: true}}'}`)
		return
	case len(disks) > maxDataDisks:
		p.Add(field, "has %d disks; the limit is %d", len(disks), maxDataDisks)
	}
	seen := map[string]int{}
	for i, d := range disks {
		Name(p, field, i, d.Name, maxDataDiskName, seen)
		if d.SizeGiB < 1 || d.SizeGiB > maxDataDiskGiB {
			p.Add(input.Indexed(field, i)+".sizeGiB", "must be a number from 1 to %d", maxDataDiskGiB)
		}
	}
}

// checkScaling checks the settings that also hold for groups whose machine configs Ichor does not
// render (ExternalGroup).
func checkScaling(g cluster.NodeGroup, field string, p *input.Problems) {
	checkMachines(field, g.Flavor, g.DiskGiB, p)
	if g.Min < 0 {
		p.Add(field+".min", "must not be negative")
	}
	switch {
	case g.Max < 1:
		p.Add(field+".max", "must be at least 1")
	case g.Max > MaxGroupSize:
		p.Add(field+".max", "must be at most %d; split the group", MaxGroupSize)
	case g.Min > g.Max:
		p.Add(field+".min", "is %d, more than max, which is %d", g.Min, g.Max)
	case g.Count != nil && (*g.Count < g.Min || *g.Count > g.Max):
		p.Add(field+".count", "is %d, which is not between min %d and max %d", *g.Count, g.Min, g.Max)
	}
	if strings.TrimSpace(g.Image) != g.Image {
		p.Add(field+".image", "has white space around it")
	}
	if g.Image != "" && len(g.Talos().Contents()) > 0 {
		p.Add(field+".image", "cannot be combined with schematic, extensions or kernelArgs; give one of them")
	}
	checkImage(field, g.Talos(), p)
	checkZones(field, g.Zone, g.Zones, p)
	checkList(field+".networks", g.Networks, "the cloud's id of a network", p)
	checkTags(field+".tags", g.Tags, p)
	checkResources(field+".resources", g.Resources, p)
	checkAlternatives(g, field+".alternatives", p)
	if g.Autoscaling != nil {
		checkAutoscaling(*g.Autoscaling, field+".autoscaling", p)
	}
}

func checkMachines(field, flavor string, disk int, p *input.Problems) {
	if flavor == "" {
		p.Add(field+".flavor", "is required, for example flex-4-2")
	}
	if disk != 0 && disk < MinDiskGiB {
		p.Add(field+".diskGiB", "must be at least %d", MinDiskGiB)
	}
}

func checkLabels(field string, labels map[string]string, onPool bool, p *input.Problems) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		at := input.JoinField(field, key)
		if why := badQualifiedName(key); why != "" {
			p.Add(at, "%s", why)
		} else if why := reservedLabel(key); why != "" && (!onPool || !IsRegionLabel(key)) {
			p.Add(at, "%s", why)
		}
		if why := badLabelValue(labels[key]); why != "" {
			p.Add(at, "%s", why)
		}
	}
}

func checkTaints(field string, taints []cluster.Taint, p *input.Problems) {
	seen := map[[2]string]int{}
	for i, t := range taints {
		at := input.Indexed(field, i)
		if why := badQualifiedName(t.Key); why != "" {
			p.Add(at+".key", "%s", why)
		} else if why := reservedTaint(t.Key); why != "" {
			p.Add(at+".key", "%s", why)
		}
		if why := badLabelValue(t.Value); why != "" {
			p.Add(at+".value", "%s", why)
		}
		if !slices.Contains([]string{"NoSchedule", "PreferNoSchedule", "NoExecute"}, t.Effect) {
			p.Add(at+".effect", "must be NoSchedule, PreferNoSchedule or NoExecute")
		}
		if first, twice := seen[[2]string{t.Key, t.Effect}]; twice {
			p.Add(at, "repeats the key and effect of %s; remove one of them", input.Indexed(field, first))
		}
		seen[[2]string{t.Key, t.Effect}] = i
	}
}

func checkTags(field string, tags map[string]string, p *input.Problems) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		at := input.JoinField(field, key)
		switch {
		case badTag(key, false) != "":
			p.Add(at, "key %s", badTag(key, false))
		case cluster.ReservedTag(key):
			p.Add(at, "begins with %s, which is reserved: Ichor finds its resources by those tags", cluster.TagPrefix)
		case badTag(tags[key], true) != "":
			p.Add(at, "value %s", badTag(tags[key], true))
		}
	}
}
