package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// removedFeatureGate requires that the plan of an upgrade names the feature gate that the next
// Kubernetes has removed, with node, patch and version, and no other gate. spec is that of a
// running cluster with one control plane and Kubernetes v1.34, which does not change.
func removedFeatureGate(s *e2e.System, spec cluster.Cluster) {
	s.T.Helper()
	const gone, known = "UserNamespacesPodSecurityStandards", "UserNamespacesHostNetworkSupport"
	field := fmt.Sprintf("spec.controlPlane.patches[%d]", len(spec.Spec.ControlPlane.Patches))
	spec.Spec.ControlPlane.Patches = append(slices.Clone(spec.Spec.ControlPlane.Patches), cluster.Source{
		Inline: "cluster: {apiServer: {extraArgs: {feature-gates: \"" + gone + "=true," + known + "=true\"}}}",
	})
	r := s.Ichor(e2e.Conflict, []string{
		s.NodesOf(spec.Metadata.Name, cluster.ControlPlaneGroup)[0],
		"the kube-apiserver would not start: its config sets the feature gate " + gone + ", which Kubernetes 1.35 has removed (" + field + ")",
	}, "upgrade", spec.Metadata.Name, "-f", s.Write(spec), "--kubernetes", e2e.OldKubernetes, "--single-control-plane", "--plan")
	if strings.Contains(r.Stdout+r.Stderr, known) {
		s.T.Errorf("the plan names %s, which Kubernetes 1.35 knows: %s", known, r)
	}
}
