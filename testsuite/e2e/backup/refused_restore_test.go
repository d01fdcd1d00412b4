//go:build systems

package backup

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestRestoreRefusedWhileEtcdWorks blocks the worker's connections to the machine API of a healthy
// control plane. That does not prove a loss of etcd, so a restore is refused without a change,
// and the error names the cause.
func TestRestoreRefusedWhileEtcdWorks(t *testing.T) {
	t.Parallel()
	const name = "alive"
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(s.Upgradable(name, 1)))

	// An upgrade stores a snapshot before it asks for the control plane.
	s.BeginUpgrade(name, api.UpgradeInput{
		UpgradeChange: wire.UpgradeChange{TalosVersion: e2e.NewTalos},
		Strategy:      upgradeplan.UpgradeStrategy{Stable: e2e.Briefly, Approve: upgradeplan.ApproveNode, SingleControlPlane: true},
	})
	s.UntilAsked(name, cluster.ControlPlaneGroup)
	s.Ichor(e2e.OK, nil, "cancel", name)

	maps := s.Kube(name).CoreV1().ConfigMaps(metav1.NamespaceDefault)
	after := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "made-after-the-snapshot"}}
	if _, err := maps.Create(t.Context(), after, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	planes := s.NodesOf(name, cluster.ControlPlaneGroup)
	rule := s.File("apiVersion: v1alpha1\nkind: NetworkRuleConfig\nname: ichor-machine-api\n$patch: delete\n")
	s.Talosctl(name, planes[0], "patch", "machineconfig", "--patch", "@"+rule)

	way := []string{planes[0], s.Address(name, planes[0]) + ":50000", "ichor-machine-api", "adminCIDRs"}
	s.Ichor(e2e.Conflict, append(way, "Etcd works"), "restore", name, "--snapshot", "latest", "--yes")
	s.Ichor(e2e.Conflict, append(way, "Etcd works"), "restore", name, "--snapshot", "latest", "--yes", "--unreachable-is-lost")
	s.Ichor(e2e.Conflict, append(way, "so Ichor cannot verify"), "replace", name, planes[0])

	if now := s.NodesOf(name, cluster.ControlPlaneGroup); !slices.Equal(now, planes) {
		t.Errorf("control planes were %v, now %v", planes, now)
	}
	if _, err := maps.Get(t.Context(), after.Name, metav1.GetOptions{}); err != nil {
		t.Errorf("the object from after the snapshot: %v", err)
	}
	s.Ichor(e2e.OK, nil, "delete", name, "--yes", "--skip-failed-backup") // Kubernetes answers, but the machine API gives no snapshot
	s.WantEmpty()
}
