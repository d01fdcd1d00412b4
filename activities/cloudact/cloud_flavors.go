package cloudact

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// UnknownFlavors lists every flavor that the account does not offer in the zone for which
// the spec names it, and groups whose image does not suit their flavor.
func UnknownFlavors(spec cluster.Spec, flavors []cloud.Flavor) activities.ProblemList {
	var out activities.ProblemList
	names := make([]string, 0, len(flavors))
	for _, f := range flavors {
		names = append(names, f.Name)
	}
	check := func(field, flavor, zone string) {
		if zone == "" {
			zone = spec.Cloud.Zone
		}
		i := slices.Index(names, flavor)
		switch {
		case i < 0:
			out.Add(field, "the cloud has no flavor %q; it has %s", flavor, strings.Join(names, ", "))
		case len(flavors[i].Zones) > 0 && !slices.Contains(flavors[i].Zones, zone):
			out.Add(field, "flavor %q is not offered in zone %q, only in %s", flavor, zone, strings.Join(flavors[i].Zones, ", "))
		}
	}
	everywhere := func(field, flavor, zone string, zones []string) {
		if len(zones) == 0 {
			zones = []string{zone}
		}
		for _, z := range zones {
			check(field, flavor, z)
		}
	}
	arch := func(flavor string) string {
		if i := slices.Index(names, flavor); i >= 0 {
			return flavors[i].Arch
		}
		return ""
	}
	everywhere("spec.controlPlane.flavor", spec.ControlPlane.Flavor, spec.ControlPlane.Zone, spec.ControlPlane.Zones)
	for i, g := range spec.NodeGroups {
		everywhere(fmt.Sprintf("spec.nodeGroups[%d].flavor", i), g.Flavor, g.Zone, g.Zones)
		out = append(out, lacksDriver(i, g, spec, flavors)...)
		for j, a := range g.Alternatives {
			field, flavor := fmt.Sprintf("spec.nodeGroups[%d].alternatives[%d].flavor", i, j), cmp.Or(a.Flavor, g.Flavor)
			check(field, flavor, cmp.Or(a.Zone, g.Zone))
			if have, want := arch(flavor), arch(g.Flavor); have != "" && want != "" && have != want {
				out.Add(field, "flavor %q is %s, but the group's flavor is %s; all machines of a group use the same image", flavor, have, want)
			}
		}
	}
	return out
}

// TooSmall lists the flavors and disks of a spec that are too small, except those that the cluster has already by its spec had.
func TooSmall(had, spec cluster.Spec, flavors []cloud.Flavor) activities.ProblemList {
	return append(smallerAlternatives(had, spec, flavors), smallerDisks(had, spec, flavors)...)
}

// smallerDisks lists the root volumes that are smaller than Talos' image. The size of a group's own image is not known.
func smallerDisks(had, spec cluster.Spec, flavors []cloud.Flavor) activities.ProblemList {
	known, _ := catalog.Named(spec.Cloud.Provider)
	small := func(flavor string, gib int) bool {
		return gib > 0 && gib < known.AMD64DiskGiB && slices.ContainsFunc(flavors, func(f cloud.Flavor) bool { return f.Name == flavor && f.Arch == "amd64" })
	}
	const reason = "must be at least %d with the flavor %s: that is the size of Talos' image for amd64 on %s"
	var out activities.ProblemList
	if cp := spec.ControlPlane; small(cp.Flavor, cp.DiskGiB) && !small(had.ControlPlane.Flavor, had.ControlPlane.DiskGiB) {
		out.Add("spec.controlPlane.diskGiB", reason, known.AMD64DiskGiB, cp.Flavor, known.Name)
	}
	smallGroup := func(g cluster.NodeGroup) bool { return g.Image == "" && small(g.Flavor, g.DiskGiB) }
	for i, g := range spec.NodeGroups {
		if was, _ := plan.GroupNamed(had, g.Name); smallGroup(g) && !smallGroup(was) {
			out.Add(fmt.Sprintf("spec.nodeGroups[%d].diskGiB", i), reason, known.AMD64DiskGiB, g.Flavor, known.Name)
		}
	}
	return out
}

// smallerAlternatives lists the alternatives of groups that scale which have less of anything than the group's flavor. Those
// that the cluster has already, by its spec had, stay allowed: older releases accepted them.
func smallerAlternatives(had, spec cluster.Spec, flavors []cloud.Flavor) activities.ProblemList {
	named := map[string]cloud.Flavor{}
	for _, f := range flavors {
		named[f.Name] = f
	}
	size := func(f cloud.Flavor) string {
		return fmt.Sprintf("%d CPUs, %d MiB, %d %s", f.VCPUs, f.MemoryMiB, f.GPUs, gpuResource(f))
	}
	less := func(f, own cloud.Flavor) bool {
		return f.VCPUs < own.VCPUs || f.MemoryMiB < own.MemoryMiB || f.GPUs < own.GPUs || own.GPUs > 0 && gpuResource(f) != gpuResource(own)
	}
	var out activities.ProblemList
	for i, g := range spec.NodeGroups {
		was, _ := plan.GroupNamed(had, g.Name)
		for j, a := range g.Alternatives {
			own := named[g.Flavor]
			other, known := named[a.Flavor]
			kept := was.Flavor == g.Flavor && slices.ContainsFunc(was.Alternatives, func(b cluster.Alternative) bool { return b.Flavor == a.Flavor })
			if known && !kept && g.Min < g.Max && less(other, own) {
				out.Add(fmt.Sprintf("spec.nodeGroups[%d].alternatives[%d].flavor", i, j), "%s (%s) is smaller than the group's %s (%s), so the autoscaler "+
					"would add machines that are too small for the pending pods; use a flavor of the same size, or put this one in a separate group",
					a.Flavor, size(other), g.Flavor, size(own))
			}
		}
	}
	return out
}

// lacksDriver reports a group whose machines have GPUs and whose image has no driver for
// them. Images with a schematic are not checked: only the Image Factory knows its contents.
func lacksDriver(i int, g cluster.NodeGroup, spec cluster.Spec, flavors []cloud.Flavor) activities.ProblemList {
	f := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == g.Flavor })
	os := spec.TalosOf(g.Name)
	if f < 0 || flavors[f].GPUs == 0 || !strings.Contains(strings.ToLower(flavors[f].GPUName), "nvidia") || g.Image != "" || os.Schematic != "" {
		return nil
	}
	has := func(part string) bool {
		return slices.ContainsFunc(os.Extensions, func(e string) bool { return strings.Contains(e, part) })
	}
	if has("nvidia") && has("nvidia-container-toolkit") && (has("nvidia-open-gpu-kernel-modules") || has("nonfree-kmod-nvidia")) {
		return nil
	}
	return activities.ProblemList{{Field: fmt.Sprintf("spec.nodeGroups[%d].extensions",
		i), Reason: fmt.Sprintf("flavor %q has %s, and the image has no driver for it: "+
		"list siderolabs/nvidia-open-gpu-kernel-modules-lts and siderolabs/nvidia-container-toolkit-lts, or another pair of them",
		g.Flavor, flavors[f].GPUName)}}
}
