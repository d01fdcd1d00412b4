//go:build systems

package upgrade

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// goneFlags is a patch with flags that the kubelet of Kubernetes 1.35 has removed.
const goneFlags = `machine:
  kubelet:
    extraArgs: {pod-infra-container-image: registry.k8s.io/pause:3.10}
    extraConfig: {featureGates: {SizeMemoryBackedVolumes: true}}
`

// allAtOnce requires that the pre-flight reports all problems together, each with its node and a
// remedy, and changes nothing.
func (u *upgrades) allAtOnce() {
	u.Workload(upgraded, "frozen", 1)
	u.Budget(upgraded, "frozen", 1)
	breakNode(u.System, upgraded, u.workers[0], map[string]any{"diskFull": true})
	breakNode(u.System, upgraded, u.workers[1], map[string]any{"kubeletCertificateLeft": time.Hour})
	before := u.AllBoots(upgraded)

	spec := u.spec0
	spec.Spec.NodeGroups = slices.Clone(spec.Spec.NodeGroups)
	spec.Spec.NodeGroups[0].Patches = []cluster.Source{{Inline: goneFlags}}
	spec.Spec.ControlPlane.Patches = []cluster.Source{{Inline: "cluster:\n  apiServer:\n    extraArgs: {feature-gates: " +
		"UserNamespacesPodSecurityStandards=true}\n"}}
	const gone = ", which Kubernetes 1.35 has removed"
	u.Ichor(e2e.Invalid, []string{
		"spec.nodeGroups[0].patches[0]: sets the flag pod-infra-container-image of kubelet" + gone,
		"sets the feature gate SizeMemoryBackedVolumes of kubelet" + gone,
		"sets the feature gate UserNamespacesPodSecurityStandards of kube-apiserver" + gone,
	}, "upgrade", upgraded, "-f", u.Write(spec), "--kubernetes", e2e.OldKubernetes, "--dry-run")

	texts := []string{
		u.workers[0], "has 0 MiB free for images, but this upgrade needs", "free up space",
		u.workers[1], "its kubelet client certificate expires at", "should have been renewed by",
		"default/frozen", "relax it or add replicas", "--single-control-plane",
	}
	u.Ichor(e2e.Conflict, texts, "upgrade", upgraded, "-f", u.Write(u.spec0), "--kubernetes", e2e.OldKubernetes, "--extensions", rounds[0][0], "--dry-run")
	u.WantBoots(upgraded, before, 0)
	u.WantReleased(upgraded)

	for _, w := range u.workers {
		breakNode(u.System, upgraded, w, nil)
	}
	u.Lift(upgraded, "frozen")
	u.Remove(upgraded, "frozen")
}
