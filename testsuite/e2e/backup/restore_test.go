//go:build systems

package backup

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestRestore deletes every control plane of a cluster and restores it from the snapshot
// that an upgrade stored before its first change, which is newer than the first backup.
func TestRestore(t *testing.T) {
	t.Parallel()
	const name = "restored"
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})
	spec := s.Upgradable(name, 1)
	spec.Spec.ControlPlane.Replicas = 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.UntilBackedUp(name)
	note := func(name string) *corev1.ConfigMap {
		return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: metav1.NamespaceDefault}, Data: map[string]string{"note": name}}
	}
	maps := s.Kube(name).CoreV1().ConfigMaps(metav1.NamespaceDefault)
	if _, err := maps.Create(t.Context(), note("kept"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Upgrade(name, api.UpgradeInput{
		UpgradeChange: wire.UpgradeChange{TalosVersion: e2e.NewTalos}, Strategy: upgradeplan.UpgradeStrategy{Stable: e2e.Briefly},
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := maps.Create(t.Context(), note("lost"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	s.Ichor(e2e.OK, nil, "scale", name+"/general", "--by", "1", "--wait") // this node is not in the snapshot
	before := s.NodesOf(name, cluster.ControlPlaneGroup)
	s.Ichor(e2e.Conflict, []string{"Etcd works"}, "restore", "--yes", name, "--snapshot", "latest")
	for _, node := range before {
		s.ByHand(name, node, stack.Delete)
	}
	s.Ichor(e2e.Conflict, []string{"ichor restore " + name}, "replace", name, before[0])
	s.Ichor(e2e.OK, []string{"is restored"}, "restore", "--yes", name, "--snapshot", "latest")

	after := s.NodesOf(name, cluster.ControlPlaneGroup)
	if len(after) != 3 || slices.ContainsFunc(after, func(n string) bool { return slices.Contains(before, n) }) {
		promise.NoSurplus.If(len(after) > 3).Fatalf(t, "control planes before %v, now %v", before, after)
	}
	s.WantPlanes(name, after)
	maps = s.Kube(name).CoreV1().ConfigMaps(metav1.NamespaceDefault)
	if _, err := maps.Get(t.Context(), "kept", metav1.GetOptions{}); err != nil {
		t.Errorf("the object from before the snapshot: %v", err)
	}
	if _, err := maps.Get(t.Context(), "lost", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the object from after the snapshot: %v", err)
	}
	for _, worker := range s.NodesOf(name, "general") {
		s.Until(worker+" is Ready again", func() bool {
			n, err := s.Kube(name).CoreV1().Nodes().Get(t.Context(), worker, metav1.GetOptions{})
			return err == nil && slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
				return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
			})
		})
	}
	s.Ichor(e2e.Conflict, []string{"Etcd works"}, "restore", "--yes", name, "--snapshot", "latest")
	s.Ichor(e2e.OK, []string{"is stored", "/etcd/asked-"}, "backup", name)
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}
