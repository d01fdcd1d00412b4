package machineconfig

import (
	"fmt"
	"slices"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config/config"

	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
)

// unsupportedImage returns why a version of Talos would refuse an image of Kubernetes that patches have set, or nothing. The images
// of the base config have the version of the spec, which is checked with the spec.
func unsupportedImage(cfg, base config.Provider, talos semver.Version) string {
	target, err := talosversion.Of(int(talos.Minor), int(talos.Patch))
	if err != nil {
		return Explain(err)
	}
	has, had := ImagesOf(cfg), ImagesOf(base)
	if !slices.ContainsFunc(cfg.Documents(), func(d coreconfig.Document) bool { return d.Kind() == "KubeProxyConfig" }) {
		has.Proxy = "" // Talos checks only its newer form
	}
	for _, part := range components {
		image := part.image(has)
		if image == "" || image == part.image(had) {
			continue
		}
		version, err := compatibility.KubernetesVersionFromImageRef(image)
		if err == nil {
			err = version.SupportedWith(target)
		}
		if err != nil {
			return fmt.Sprintf("%s image is not valid: %s", part.name, Explain(err))
		}
	}
	return ""
}
