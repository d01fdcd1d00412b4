//go:build systems

package deploy

import (
	"path/filepath"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestTLSToTemporalUnlessDeclined(t *testing.T) {
	for set, want := range map[string]bool{"temporal.namespace=ichor": true, "temporal.tls.enabled=false": false} {
		deployments := of(render(t, "--values", filepath.Join(root(t), chart, "ci", "server-values.yaml"), "--set", set), "Deployment")
		if len(deployments) < 2 {
			t.Fatalf("%d deployments, want those of the worker and the server", len(deployments))
		}
		for _, o := range deployments {
			env := typed[appsv1.Deployment](t, o).Spec.Template.Spec.Containers[0].Env
			if got := slices.Contains(env, corev1.EnvVar{Name: "TEMPORAL_TLS", Value: "true"}); got != want {
				t.Errorf("with %s, %s uses TLS: %t", set, o.GetName(), got)
			}
		}
	}
}
