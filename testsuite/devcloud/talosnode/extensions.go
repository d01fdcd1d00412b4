package talosnode

import (
	"maps"
	"path"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/labels"
)

// extensions are those of the slot that runs.
func (s *session) extensions() []string {
	if extensions := s.fleet.opts.Extensions; extensions != nil {
		if names, ok := extensions(s.slot.schematic, s.slot.version); ok {
			return names
		}
	}

	if s.slot.schematic == s.node.server.Image.Schematic {
		return s.node.server.Image.Extensions
	}

	return nil
}

// withKernelModules are the extensions of the simulated factory that have some.
var withKernelModules = []string{"btrfs", "drbd", "nvidia-open-gpu-kernel-modules-production", "zfs"}

type extension struct{ name, version string }

// extensionVersions lists what the image has: its schematic, each extension with the version of Talos, as the simulated factory
// tags them, and the dependencies of kernel modules if there are any.
//
// Source: GenerateKernelModuleDependencyTreeExtension of Talos.
func (s *session) extensionVersions() []extension {
	out, modules := []extension{{"schematic", s.slot.schematic}}, false

	for _, name := range s.extensions() {
		out = append(out, extension{path.Base(name), s.slot.version})
		modules = modules || slices.Contains(withKernelModules, path.Base(name))
	}

	if modules {
		out = append(out, extension{"modules.dep", constants.DefaultKernelVersion})
	}

	return out
}

// nodeLabels adds a label for each extension whose version is a valid value. The id of a schematic is too long for one.
//
// Source: NodeLabelSpecController of Talos.
func (s *session) nodeLabels(configured map[string]string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, configured)

	for _, e := range s.extensionVersions() {
		if e.version != "" && labels.ValidateLabelValue(e.version) == nil {
			out[constants.K8sExtensionPrefix+e.name] = e.version
		}
	}

	return out
}
