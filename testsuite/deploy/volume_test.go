//go:build systems

package deploy

import (
	"path/filepath"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestSizeOfTheVolume requires room for backups in a new claim, and that an update resizes none unasked, which its class may refuse.
func TestSizeOfTheVolume(t *testing.T) {
	c := newCluster(t)
	args := []string{
		"--dry-run=server", "--take-ownership", "--kubeconfig", c.kubeconfig(t, ""), "--values", filepath.Join(root(t), chart, "ci", "minimal-values.yaml"),
		"--set", "store.url=file:///var/lib/ichor/store,store.persistence.enabled=true,worker.replicas=1",
	}
	for _, step := range []struct {
		set, want string
		apply     bool
	}{
		{set: "", want: "20Gi"},
		{set: "1Gi", want: "1Gi", apply: true},
		{set: "", want: "1Gi"},
		{set: "5Gi", want: "5Gi"},
	} {
		all := args
		if step.set != "" {
			all = append(slices.Clone(args), "--set", "store.persistence.size="+step.set)
		}
		claim := of(render(t, all...), "PersistentVolumeClaim")[0]
		if got := typed[corev1.PersistentVolumeClaim](t, claim).Spec.Resources.Requests[corev1.ResourceStorage]; got.String() != step.want {
			t.Errorf("with the size %q the claim has %s, want %s", step.set, &got, step.want)
		}
		if step.apply {
			claim.SetNamespace(namespace)
			if _, err := c.apply(t.Context(), claim, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}
