package check

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	// controllerName finds a cloud controller manager in a name, an image or a URL. Its groups say whose it is.
	controllerName = regexp.MustCompile(`(?:^|/)(?:([\w-]+)-)?(?:ccm|cloud-controller(?:-manager)?)(?:$|[/:@]|\.ya?ml|-(?:amd|arm)64)|/cloud-provider-(\w+)`)
	// controllerImage finds its image, and its chart in an object of Flux or Argo CD, outside comments.
	controllerImage = regexp.MustCompile(`(?m)^[^#\n]*\b(?:image|chart)["'\\]*:\s*["'\\]*([^\s"',]*cloud-controller-manager[^\s"',\\}]*)`)
	// manifestURL finds a URL outside comments.
	manifestURL = regexp.MustCompile(`#.*|(https?://[^\s"',\]]+)`)
	// software matches a manifest that runs or fetches something.
	software = regexp.MustCompile(`\b(?:image|chart|url|repoURL|sourceRef)["'\\]*:`)
)

// controllerIn reports whether a name, an image or a URL is that of the cloud's controller manager, or of another one, such as that of
// Talos, which does not replace it. A name without a prefix counts as the cloud's.
func controllerIn(provider, text string) (own, other bool) {
	m := controllerName.FindStringSubmatch(text)
	if m == nil {
		return false, false
	}
	whose := m[1] + m[2]
	own = whose == "" || slices.Contains(strings.Split(whose, "-"), provider)
	return own, !own
}

// controllersIn is controllerIn for everything that the first group of an expression finds.
func controllersIn(provider string, find *regexp.Regexp, body []byte) (own, other bool) {
	for _, m := range find.FindAllSubmatch(body, -1) {
		a, b := controllerIn(provider, string(m[1]))
		own, other = own || a, other || b
	}
	return own, other
}

// controllerImages is controllerIn for the images and charts of a document.
func controllerImages(provider string, body []byte) (own, other bool) {
	if !bytes.Contains(body, []byte("cloud-controller-manager")) { // far faster than the expression
		return false, false
	}
	return controllersIn(provider, controllerImage, body)
}

// NamesController reports whether the name of a manifest, an addon or a chart is that of the cloud's controller manager, and its
// content does not show another one. Bodies are by field.
func NamesController(s cluster.Spec, bodies map[string][]byte) bool {
	for i, m := range s.Manifests {
		if named, _ := controllerIn(s.Cloud.Provider, m.Name); named {
			if _, other := controllerImages(s.Cloud.Provider, bodies[at("spec.manifests", i)]); !other {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.Addons, func(a cluster.Addon) bool {
		named, _ := controllerIn(s.Cloud.Provider, a.Name)
		own, other := controllerIn(s.Cloud.Provider, a.Chart.Name)
		return own || named && !other
	})
}

// InstallsController reports whether a manifest, or a config patch for control planes, installs the cloud's controller manager.
func InstallsController(provider string, body []byte, isPatch bool) bool {
	if own, _ := controllerImages(provider, body); own || !isPatch {
		return own
	}
	docs, _ := documents(body) // checkBodies reports the error
	return slices.ContainsFunc(docs, func(d *yaml.Node) bool {
		if list := nodeAt(d, "cluster", "externalCloudProvider", "manifests"); list != nil && slices.ContainsFunc(list.Content, func(url *yaml.Node) bool {
			_, other := controllerIn(provider, url.Value)
			return !other
		}) {
			return true
		}
		own, _ := controllersIn(provider, manifestURL, body)
		return own && bringsManifests(d)
	})
}

// MayInstallController reports whether a spec has anything that could install a cloud controller manager, under whatever name.
func MayInstallController(s cluster.Spec) bool {
	return len(s.Manifests)+len(s.Addons) > 0 || hasPatches(s)
}

// RunsUnknownSoftware is narrower than MayInstallController: it leaves out presets, and documents that run nothing. Bodies are by field.
func RunsUnknownSoftware(c cluster.Cluster, bodies map[string][]byte) bool {
	for i := range c.Spec.Manifests {
		if body, ok := bodies[at("spec.manifests", i)]; !ok || software.Match(body) {
			return true
		}
	}
	for _, docs := range patchesOf(c.Sources(), bodies) {
		if slices.ContainsFunc(docs, bringsManifests) {
			return true
		}
	}
	return slices.ContainsFunc(c.Spec.Addons, func(a cluster.Addon) bool { return a.Preset+a.Rendered.Preset == "" })
}
