package cluster

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// PlainSchematic is the Image Factory's id of Talos without extensions.
const PlainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

// Words in the place of a schematic, where systems are compared.
const (
	// CustomSchematic is that of a machine's own installer, unless its name has one.
	CustomSchematic = "custom"
	// NoSchematic is that of a node which reports none, and should run another system.
	NoSchematic = "none"
)

// OwnImage is the system that some machines of a pool run instead of that of their groups. It has a Schematic or an Installer.
type OwnImage struct {
	Machines  []string `json:"machines"`
	Schematic string   `json:"schematic,omitempty"`
	Installer string   `json:"installer,omitempty"`
}

// HasImage reports whether the entry has a schematic or an installer.
func (m PoolMachine) HasImage() bool { return m.Schematic != "" || m.Installer != "" }

// OwnImages returns those of the entries, in their order.
func (p Pool) OwnImages() (out []OwnImage) {
	for _, m := range p.Spec.Machines {
		if !m.HasImage() {
			continue
		}
		i := slices.IndexFunc(out, func(o OwnImage) bool { return o.Schematic == m.Schematic && o.Installer == m.Installer })
		if i < 0 {
			i, out = len(out), append(out, OwnImage{Schematic: m.Schematic, Installer: m.Installer})
		}
		out[i].Machines = append(out[i].Machines, m.Name)
	}
	return out
}

// SameOwnImages reports whether two lists are equal.
func SameOwnImages(a, b []OwnImage) bool {
	return slices.EqualFunc(a, b, func(x, y OwnImage) bool {
		return x.Schematic == y.Schematic && x.Installer == y.Installer && slices.Equal(x.Machines, y.Machines)
	})
}

// OwnImageOf returns the own image of a machine; ok is false if it has none.
func (f Pinned) OwnImageOf(machine string) (_ OwnImage, ok bool) {
	for _, o := range f.OwnImages {
		if slices.Contains(o.Machines, machine) {
			return o, true
		}
	}
	return OwnImage{}, false
}

// ForNode returns f with the system that a node should run: that of its entry in the pool, or else its group's, or else the cluster's.
func (f Pinned) ForNode(group, node string) Pinned {
	own, _ := f.OwnImageOf(node)
	return f.ForGroup(group).WithImage(own.Schematic, own.Installer)
}

// WithImage returns f with the schematic or the installer of an entry, if that has one.
func (f Pinned) WithImage(schematic, installer string) Pinned {
	switch {
	case installer != "":
		f.InstallerImage = ParseInstaller(installer).For(f.TalosVersion)
		f.Schematic = cmp.Or(ParseInstaller(installer).Schematic(), CustomSchematic)
		f.ImageURL = "the boot medium of " + f.InstallerImage
	case schematic != "":
		other := strings.NewReplacer("/"+f.Schematic+":", "/"+schematic+":", "/"+f.Schematic+"/", "/"+schematic+"/")
		f.Schematic, f.InstallerImage, f.ImageURL = schematic, other.Replace(f.InstallerImage), other.Replace(f.ImageURL)
	}
	return f
}

// Installer is the name of an installer image. Tag and Digest may be empty.
type Installer struct{ Repository, Tag, Digest string }

// ParseInstaller splits the name of an image.
func ParseInstaller(image string) (i Installer) {
	i.Repository, i.Digest, _ = strings.Cut(image, "@")
	if colon := strings.LastIndexByte(i.Repository, ':'); colon > strings.LastIndexByte(i.Repository, '/') {
		i.Repository, i.Tag = i.Repository[:colon], i.Repository[colon+1:]
	}
	return i
}

// For returns the image for a version of Talos, which is its tag unless it has one.
func (i Installer) For(version string) string {
	i.Tag = cmp.Or(i.Tag, version)
	return i.String()
}

// String returns the name of the image.
func (i Installer) String() string {
	return strings.TrimSuffix(strings.TrimSuffix(i.Repository+":"+i.Tag, ":")+"@"+i.Digest, "@")
}

var (
	taggedVersion = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+(-(alpha|beta|rc)\.[0-9]+)?`)
	schematicName = regexp.MustCompile(`/([0-9a-f]{64})$`)
	stockName     = regexp.MustCompile(`(^|/)(siderolabs|talos-systems)/installer$`)
)

// Version returns the version of Talos with which the tag begins, or else nothing.
func (i Installer) Version() string { return taggedVersion.FindString(i.Tag) }

// SplitBuild returns the version of Talos in the tag that a node reports, and that tag if it has more, as v1.13.5-k7.1.9 has. A custom
// build counts as the version that it is based on: semantic versioning would take it for an earlier one.
func SplitBuild(tag string) (version, build string) {
	if version = taggedVersion.FindString(tag); version == "" || version == tag {
		return tag, ""
	}
	return version, tag
}

// Installs reports whether it is for a version of Talos. One without a tag is for all.
func (i Installer) Installs(version string) bool {
	return i.Tag == "" || i.Tag == version || i.Version() == version
}

// Schematic returns the one in the name of an Image Factory's installer, or else nothing.
func (i Installer) Schematic() string {
	return strings.TrimPrefix(schematicName.FindString(i.Repository), "/")
}

// IsCustom reports whether it is neither an Image Factory's nor the one that Talos publishes, which may be in a mirror.
func (i Installer) IsCustom() bool {
	return i.Repository != "" && i.Schematic() == "" && !stockName.MatchString(i.Repository)
}

// Following returns how an entry names an installer that an older config has, for the version that its node runs.
func (i Installer) Following(version string) string {
	switch was := i.Version(); {
	case was == version && i.Digest != "":
		return i.For(version)
	case was == "" || was == i.Tag:
		return i.Repository
	default:
		return i.Repository + ":" + version + strings.TrimPrefix(i.Tag, was)
	}
}

// System is what a node reports of the Talos that it runs. Version and Build are the results of SplitBuild.
type System struct {
	Version   string `json:"version"`
	Build     string `json:"build,omitempty"`
	Schematic string `json:"schematic,omitempty"`
}

// Identifies reports whether a node that reports s again, after another installer has run, has booted its former system. That needs
// something that the other installer cannot have written: the schematic of the Image Factory's, or the tag of a custom one.
func (s System) Identifies(former, other Installer) bool {
	return other.Schematic() == "" && (s.Schematic != "" && !former.IsCustom() || s.Build != "" && s.Build == former.Tag && s.Build != other.Tag)
}

// Slots has the installers that have written the two systems of a node. Talos does not report them.
type Slots struct {
	// Next is that of the boots after BootID, and Other that of the other system.
	Next   string `json:"next,omitempty"`
	Other  string `json:"other,omitempty"`
	BootID string `json:"bootID,omitempty"`
	// Fallback is what the node has reported of the other system, if that identifies it.
	Fallback System `json:"fallback,omitzero"`
	// RolledBack says that they were swapped in that boot.
	RolledBack bool `json:"rolledBack,omitempty"`
}

// InstallerIn returns the installer of the system that the node reports in a boot, as far as it is recorded.
func (n NodeRecord) InstallerIn(bootID string, runs System) Installer {
	switch s := n.Slots; {
	case s.BootID == "": // it has no note
		return ParseInstaller(n.Installer)
	case s.BootID == bootID, s.Fallback == runs && runs != System{}:
		return ParseInstaller(n.Slots.Other)
	}
	return ParseInstaller(n.Slots.Next)
}

// AfterInstall returns the record of a node on which an installer has run. Safe to repeat. Nodes that have only had schematics need no note.
func (n NodeRecord) AfterInstall(image, bootID string, runs System) NodeRecord {
	had := n.InstallerIn(bootID, runs)
	if n.Slots.BootID != "" || had.IsCustom() || ParseInstaller(image).Schematic() == "" {
		n.Slots = Slots{Next: image, Other: had.String(), BootID: bootID}
		if runs.Identifies(had, ParseInstaller(image)) {
			n.Slots.Fallback = runs
		}
	}
	return n
}

// AfterRollback returns the record of a node that was told to boot its other system. Safe to repeat.
func (n NodeRecord) AfterRollback(bootID string) NodeRecord {
	if s := n.Slots; s.BootID != "" && (!s.RolledBack || s.BootID != bootID) {
		n.Slots = Slots{Next: s.Other, Other: s.Next, BootID: bootID, RolledBack: true}
	}
	return n
}

// CountedSchematic returns the schematic by which a node is compared that reports some system in a boot. It is CustomSchematic
// if the node has got its own installer, or runs another version than it has got from that repository, as after talosctl upgrade. An
// imported node without a schematic counts as running that of its group at the import, so that it is left alone until the spec changes.
func (r Record) CountedSchematic(node, bootID string, runs System) string {
	n, version := r.Nodes[node], runs.Version
	own, _ := r.Pinned.OwnImageOf(node)
	wanted, has := ParseInstaller(own.Installer), n.InstallerIn(bootID, runs)
	if wanted.Repository != "" && wanted.Schematic() == "" && has.Repository == wanted.Repository &&
		(has.For(version) == wanted.For(version) || has.Tag != version && has.Version() != version) {
		return CustomSchematic
	}
	if has.IsCustom() && own.Schematic != "" { // people replace its build
		return runs.Schematic
	}
	return cmp.Or(runs.Schematic, n.Imported.CountsAs)
}

// OnPlatform returns the counterpart of the Image Factory's installer for metal on another platform, since an installer has the kernel's
// command line of its platform. Other images stay as they are.
func OnPlatform(image, platform string) string {
	return strings.Replace(image, "/metal-installer/", "/"+cmp.Or(platform, "metal")+"-installer/", 1)
}

// InstallerFor returns what a node pulls for an installer of ForNode: that for its platform, unless its entry names the installer.
func (r Record) InstallerFor(node, image string) string {
	if own, _ := r.Pinned.OwnImageOf(node); own.Installer != "" {
		return image
	}
	return OnPlatform(image, cmp.Or(r.Nodes[node].Platform, r.Nodes[node].Imported.Platform))
}
