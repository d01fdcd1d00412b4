//go:build systems

package smoke

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// TestRecover loses the machines of a cluster but for one that is newer than the backup, Temporal with its database, and the worker. One
// command brings the cluster back from its backup, with the node that was left. After ichor delete, and the loss of the store, it does so
// again, with the secrets that were copied beside the backups.
func TestRecover(t *testing.T) {
	t.Parallel()
	const name = "phoenix"
	s := e2e.Start(t, e2e.Options{})
	spec, remote := s.Spec(name), "file://"+filepath.Join(s.Dir(), "remote")
	spec.Spec.Backup = &cluster.Backup{Where: remote}
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	create := func(object string) {
		t.Helper()
		if _, err := s.Kube(name).CoreV1().ConfigMaps("default").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: object}},
			metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	s.UntilBackedUp(name)
	create("kept")
	s.Ichor(e2e.OK, []string{"is stored and verified"}, "backup", name)
	s.Ichor(e2e.OK, []string{"complete", "/etcd/asked-"}, "backups", name)
	create("lost")
	s.Ichor(e2e.Conflict, []string{"ichor restore " + name}, "recover", name, "--yes")
	before, older := s.NodesOf(name, cluster.ControlPlaneGroup), s.NodesOf(name, "general")
	s.Ichor(e2e.OK, nil, "scale", name+"/general", "--to", "2", "--wait")
	left := slices.DeleteFunc(s.NodesOf(name, "general"), func(n string) bool { return slices.Contains(older, n) })

	s.LoseAll(left...)
	s.Ichor(e2e.OK, []string{"is back: 2 nodes"}, "recover", name, "--yes")
	wantRecovered(s, name, before)
	if now := s.NodesOf(name, "general"); len(left) != 1 || !slices.Equal(now, left) {
		promise.NoSurplus.If(len(now) > len(left)).Errorf(t, "the worker nodes are %v, want the one that was left, %v", now, left)
	}

	s.Ichor(e2e.OK, nil, "backup", name) // of an etcd that was restored
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")
	s.WantEmpty()
	s.Ichor(e2e.OK, []string{"complete"}, "backups", name)
	if err := os.RemoveAll(filepath.Join(s.Dir(), "store")); err != nil { // its key is beside it
		t.Fatal(err)
	}
	s.Ichor(e2e.OK, nil, "store", "create")
	s.Ichor(e2e.OK, nil, "store", "mirror", "--decline")
	s.Ichor(e2e.OK, nil, "store", "key", "--saved")
	s.Ichor(e2e.OK, []string{"complete"}, "backups", name, "--from", remote)
	s.Ichor(e2e.OK, []string{"is back: 2 nodes", "has moved"}, "recover", name, "--from", remote, "--yes")
	wantRecovered(s, name, before)
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")
	s.WantEmpty()
}

// wantRecovered requires new control planes, the object from before the backup and not the one from after it, and no Node
// object of a lost machine.
func wantRecovered(s *e2e.System, name string, lost []string) {
	s.T.Helper()
	if now := s.NodesOf(name, cluster.ControlPlaneGroup); len(now) != len(lost) ||
		slices.ContainsFunc(now, func(n string) bool { return slices.Contains(lost, n) }) {
		promise.NoSurplus.If(len(now) > len(lost)).Errorf(s.T, "control planes before %v, now %v", lost, now)
	}
	maps := s.Kube(name).CoreV1().ConfigMaps("default")
	if _, err := maps.Get(s.T.Context(), "kept", metav1.GetOptions{}); err != nil {
		s.T.Errorf("the object from before the backup: %v", err)
	}
	if _, err := maps.Get(s.T.Context(), "lost", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		s.T.Errorf("the object from after the backup: %v", err)
	}
	s.WantNodes(name, 2)
}
