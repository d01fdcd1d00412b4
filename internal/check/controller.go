package check

import (
	"bytes"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/cluster"
)

var (
	// controllerName matches the usual names of a cloud controller manager's manifest, release or chart.
	controllerName = regexp.MustCompile(`(?:^|-)(?:ccm|cloud-controller(?:-manager)?)$`)
	// controllerImage matches its image, and its chart in an object of Flux or Argo CD, outside comments.
	controllerImage = regexp.MustCompile(`(?m)^[^#\n]*\b(?:image|chart)["'\\]*:\s*["'\\]*[^\s"',]*cloud-controller-manager`)
	// controllerURL matches the URL of its manifest.
	controllerURL = regexp.MustCompile(`(?m)^[^#\n]*https?://\S*(?:cloud-controller-manager|/cloud-provider-)`)
)

// NamesController reports whether the name of a manifest, an addon or a chart is that of a cloud controller manager.
func NamesController(s cluster.Spec) bool {
	return slices.ContainsFunc(s.Manifests, func(m cluster.Manifest) bool { return controllerName.MatchString(m.Name) }) ||
		slices.ContainsFunc(s.Addons, func(a cluster.Addon) bool {
			return controllerName.MatchString(a.Name) || controllerName.MatchString(a.Chart.Name)
		})
}

// InstallsController reports whether a manifest, or a config patch for control planes, installs a cloud controller manager.
func InstallsController(body []byte, isPatch bool) bool {
	if bytes.Contains(body, []byte("cloud-controller-manager")) && controllerImage.Match(body) { // the first is far faster
		return true
	}
	if !isPatch {
		return false
	}
	docs, _ := documents(body) // checkBodies reports the error
	return slices.ContainsFunc(docs, func(d *yaml.Node) bool {
		list := nodeAt(d, "cluster", "externalCloudProvider", "manifests")
		return list != nil && len(list.Content) > 0 || bringsManifests(d) && controllerURL.Match(body)
	})
}

// MayInstallController reports whether a spec has anything that could install a cloud controller manager, under whatever name.
func MayInstallController(s cluster.Spec) bool {
	return len(s.Manifests)+len(s.Addons) > 0 || hasPatches(s)
}
