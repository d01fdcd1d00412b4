package poolplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// NoCloudPlatform is Talos' name of the platform for hypervisors with cloud-init, such as Proxmox.
const NoCloudPlatform = "nocloud"

// IsPoolPlatform reports whether a group can take a machine that runs on a platform.
func IsPoolPlatform(platform string) bool {
	return platform == MetalPlatform || platform == NoCloudPlatform
}

// WrongInstaller returns why a machine cannot get a version of Talos from its own installer, empty if it can.
func WrongInstaller(machine, installer, version string) string {
	i := cluster.ParseInstaller(installer)
	if version == "" || i.Installs(version) {
		return ""
	}
	return fmt.Sprintf("its installer %s is not for Talos %s; %s", installer, version, remedy.SetInPool(machine, "installer", i.Following(version)))
}

// IfCopy continues the news that a machine reports a schematic after its custom installer has run. A copy of its former image would, too.
func IfCopy(schematic string) string {
	return "; if its installer is a copy of that image, end the name of the copy's repository with /" + schematic
}

// LosesImage returns what a machine loses when a group installs its system on it. It is empty if that is nothing.
func (c Candidate) LosesImage(group cluster.Pinned) string {
	name, runs := c.Entry.Name, c.Hardware.Schematic
	gets := group.WithImage(c.Entry.Schematic, c.Entry.Installer).Schematic
	switch installed := slices.ContainsFunc(c.Hardware.Disks, func(d live.Disk) bool { return d.System }); {
	case gets == "" || gets == runs || gets == cluster.CustomSchematic || runs == cluster.PlainSchematic:
	case runs != "":
		return fmt.Sprintf("%s runs the schematic %.12s and gets %.12s, which may lack its extensions, kernel arguments or overlay; to keep them, %s",
			name, runs, gets, remedy.SetInPool(name, "schematic", runs))
	case installed && !c.Entry.HasImage():
		return fmt.Sprintf("%s has a Talos that no Image Factory has built, and gets the schematic %.12s; if it needs its own build, %s",
			name, gets, remedy.SetInPool(name, "installer", "IMAGE"))
	}
	return ""
}

// LosesBuild returns why a node that reports some system must not get the system of a record: it runs a custom build of Talos, and
// neither its entry nor a new schematic in the spec says what it is to run. It is empty otherwise.
func LosesBuild(rec cluster.Record, node, bootID string, runs cluster.System) string {
	n := rec.Nodes[node]
	has, gets := n.InstallerIn(bootID, runs), rec.Pinned.ForNode(n.Group, node)
	_, own := rec.Pinned.OwnImageOf(node)
	if n.Slots.BootID != bootID && cluster.ParseInstaller(n.Slots.Other).Schematic() == gets.Schematic {
		return "" // it goes back to the image that it had before its installer
	}
	if runs.Schematic != "" || !has.IsCustom() || own || rec.Spec.TalosOf(n.Group).Schematic != "" && gets.Schematic != n.Imported.CountsAs {
		return ""
	}
	return fmt.Sprintf("runs its own build of Talos, from %s, and may not boot the Image Factory's; to keep it, %s; to replace it, %s", has.Repository,
		remedy.SetInPool(node, "installer", has.Following(gets.TalosVersion)), remedy.SetInPool(node, "schematic", gets.Schematic))
}

// OtherImages returns the nodes to which a pool gives another image than a record does. nodes has their names by their groups.
func OtherImages(rec cluster.Record, pool cluster.Pool, nodes map[string]map[string]string) (out []string) {
	after := rec
	after.Pinned.OwnImages = pool.OwnImages()
	for _, m := range pool.Spec.Machines {
		group := rec.Nodes[m.Name].Group
		had, gets := rec.Pinned.ForNode(group, m.Name), after.Pinned.ForNode(group, m.Name)
		runs := cluster.System{Version: had.TalosVersion}
		was, is := rec.CountedSchematic(m.Name, "", runs), after.CountedSchematic(m.Name, "", runs)
		differs := had.InstallerImage != gets.InstallerImage || was != "" && is == "" // the latter replaces an imported build
		// After an import or a rollback, it may have the new installer already.
		if _, isNode := nodes[group][m.Name]; isNode && differs && is != cluster.CustomSchematic {
			out = append(out, m.Name)
		}
	}
	return out
}

// KeptImages returns the nodes that a changed schematic or list of extensions would reboot if their entries had no image. It is empty for
// other fields.
func KeptImages(field string, was cluster.Spec, pool cluster.Pool, nodes map[string]map[string]string) (out []string) {
	name := field[strings.LastIndex(field, ".")+1:]
	isImageOf := func(path string) bool { return cluster.IsImageField(name) && field == path+"."+name }
	for _, group := range plan.SortedKeys(nodes) {
		g, _ := plan.GroupNamed(was, group)
		reached := isImageOf("spec.nodeGroups["+group+"]") || isImageOf("spec.talos") && g.Inherits(name)
		for _, m := range pool.Spec.Machines {
			if _, isNode := nodes[group][m.Name]; reached && isNode && m.HasImage() {
				out = append(out, m.Name)
			}
		}
	}
	return out
}

// UnusedExtensions warns of machines that do not get the extensions of their group, since they have their own image.
func UnusedExtensions(spec cluster.Spec, pool cluster.Pool) (out []plan.Refusal) {
	for _, k := range spec.NodeKinds(cluster.Pool{}) {
		var names []string
		talos, places := spec.TalosOf(k.Group), spec.Placements(k.Group)
		extensions := slices.Concat(talos.Extensions, talos.KernelArgs)
		for _, m := range pool.Spec.Machines {
			if m.HasImage() && m.Serves(places) {
				names = append(names, m.Name)
			}
		}
		const most = 5
		if more := len(names) - most; more > 0 {
			names = append(names[:most], fmt.Sprintf("%d more", more))
		}
		if len(names) > 0 && len(extensions) > 0 {
			out = append(out, plan.Refusal{Field: cluster.PoolField, Reason: fmt.Sprintf(
				"the extensions of group %s (%s) are not added to a machine's own schematic or installer; check that the image of %s includes them",
				k.Group, strings.Join(extensions, ", "), strings.Join(names, ", "))})
		}
	}
	return out
}
