package world

import (
	"cmp"
	"regexp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func plainSystem(version string) system { return system{version: version, schematic: plainSchematic} }

var (
	// factoryInstaller has the platform, the schematic and the version (ParseFromPath and the registry of the Image Factory).
	factoryInstaller = regexp.MustCompile(`/(?:(\w+)-)?installer/(\w+):(v[0-9.]+)$`)
	// customInstaller has the version. Such a system reports no schematic, and its whole tag if that names a kernel of its own.
	customInstaller = regexp.MustCompile(`:(v[0-9.]+(?:-k[0-9.]+)?)`)
	// configuredInstaller finds the installer in a config of either form.
	configuredInstaller = regexp.MustCompile(`image: (\S+installer\S*)`)
)

// systemOf returns what an installer writes. It has the kernel's command line of its own platform.
func systemOf(installer string) system {
	if m := factoryInstaller.FindStringSubmatch(installer); m != nil {
		return system{version: m[3], schematic: m[2], installer: installer, platform: m[1]}
	}
	if m := customInstaller.FindStringSubmatch(installer); m != nil {
		version, build := cluster.SplitBuild(m[1]) // as the client of Talos does
		return system{version: version, build: build, installer: installer}
	}
	return system{}
}

// system returns what an ISO installs with the config.
func (c *config) system() system {
	if m := configuredInstaller.FindStringSubmatch(c.text); m != nil {
		return systemOf(m[1])
	}
	return system{}
}

func (b *box) platform() string {
	if b.node != nil {
		return cmp.Or(b.node.system.platform, "metal")
	}
	return cmp.Or(b.system.platform, "metal")
}

// RunImage says from which image of the Image Factory a machine has booted, also one of a foreign cluster.
func (w *World) RunImage(name, schematic, platform string) {
	w.change(func() {
		b := w.box(name)
		if b.system.schematic, b.system.platform = schematic, platform; b.node != nil {
			b.node.system.schematic, b.node.system.platform = schematic, platform
		}
	})
}
