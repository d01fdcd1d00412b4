package plan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// NewestTalos returns the newest release of each minor of Talos that has a rule, the newest first.
func (v VersionRules) NewestTalos() []string {
	var out []string
	for _, rule := range slices.Backward(v.Talos) {
		if minor, ok := cluster.ParseVersion(rule.Minor); ok {
			if release := Latest(v.TalosReleases, LineOf(minor)); release != "" {
				out = append(out, release)
			}
		}
	}
	return out
}

// KubernetesFor returns the known releases of Kubernetes that a version of Talos supports, the newest first.
func (v VersionRules) KubernetesFor(talos string) []string {
	var out []string
	for _, release := range slices.Backward(v.KubernetesReleases) {
		if supported, _ := v.SupportsKubernetes(talos, release); supported {
			out = append(out, release)
		}
	}
	return out
}
