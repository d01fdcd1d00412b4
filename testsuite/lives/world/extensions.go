package world

import (
	"slices"
	"strings"

	talosconfig "github.com/siderolabs/talos/pkg/machinery/config/config"
)

// hasExtension reports whether the system that a machine runs has an extension whose name begins so.
func (w *World) hasExtension(m *machine, name string) bool {
	all, _ := w.factory.Extensions(m.system.schematic, m.system.version)
	return slices.ContainsFunc(all, func(e string) bool { return strings.HasPrefix(e, "siderolabs/"+name) })
}

// awaitedService returns the service of an extension that keeps a machine in the stage booting, and what that waits for; empty if there is none.
//
// Source: the field depends of the services in siderolabs/extensions.
func (w *World) awaitedService(m *machine) (id, why string) {
	cfg := m.active.provider
	switch {
	case w.awaitsAgent(m):
		return guestAgent, `Waiting for file "/dev/virtio-ports/org.qemu.guest_agent.0" to exist`
	case cfg == nil:
	case w.hasExtension(m, "nvidia-container-toolkit") &&
		!slices.ContainsFunc(cfg.KernelModuleConfigs(), func(k talosconfig.KernelModuleConfig) bool { return k.Name() == "nvidia" }):
		return "ext-nvidia-persistenced", `Waiting for file "/sys/bus/pci/drivers/nvidia" to exist`
	case w.hasExtension(m, "tailscale") &&
		!slices.ContainsFunc(cfg.ExtensionServiceConfigs(), func(c talosconfig.ExtensionServiceConfig) bool { return c.Name() == "tailscale" }):
		return "ext-tailscale", "Waiting for extension service config"
	}
	return "", ""
}

// checkCredentialProviders notes a kubelet that exits, since its config names a program that the image lacks.
//
// Source: RegisterCredentialProviderPlugins of the kubelet.
func (w *World) checkCredentialProviders(m *machine) {
	if cfg := m.active.provider; cfg != nil && cfg.K8sCredentialProviderConfig() != nil && len(cfg.K8sCredentialProviderConfig().Configuration()) > 0 &&
		!w.hasExtension(m, "ecr-credential-provider") {
		w.violate(m, "its kubelet exits, since the image lacks its credential provider")
	}
}
