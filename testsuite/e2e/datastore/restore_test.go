//go:build systems

package datastore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const keptObjects = "with the objects in its database"

// TestLostQuorum is situation 5: two of three control planes are lost, and the advised command loses no object.
func TestLostQuorum(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{}, 3)
	s.Create()
	s.UntilBackedUp(kinetest.Name)
	old := s.ControlPlanes()
	s.Put("last")
	for _, node := range old[:2] {
		s.ByHand(kinetest.Name, node, stack.Delete)
	}
	restore := remedy.Restore(kinetest.Name)
	if r := s.Ichor(e2e.Conflict, []string{string(restore)}, "replace", kinetest.Name, old[0]); strings.Contains(r.Stdout+r.Stderr, "--snapshot") {
		t.Fatalf("the advice loses objects:\n%s%s", r.Stdout, r.Stderr)
	}
	s.Ichor(e2e.OK, []string{keptObjects}, append(advice.Words(restore)[1:], "--yes")...)
	s.WantObjects("last")
	if now := s.ControlPlanes(); len(now) != 3 || slices.ContainsFunc(now, func(n string) bool { return slices.Contains(old, n) }) {
		t.Errorf("control planes before %v, now %v", old, now)
	}
	s.WantNodes(kinetest.Name, 4)
	s.WantEmptyEtcd()
}

// TestLostMachinesAndObjects has one control plane, and no backup but those that it asks for.
func TestLostMachinesAndObjects(t *testing.T) {
	t.Parallel()
	s := kinetest.Start(t, e2e.Options{}, 1)
	s.Edit(func(spec *cluster.Spec) { spec.Backup = &cluster.Backup{Off: true} })
	s.Create()
	s.Step("4 all machines are destroyed right after a write", recoveryNeedsNoBackup)
	s.Put("shop")
	s.Ichor(e2e.OK, []string{"is stored and verified"}, "backup", kinetest.Name)
	rec, _, err := s.Store().Record(t.Context(), kinetest.Name)
	s.Must(err)
	backup, err := s.Store().Backups().Last(t.Context(), rec.Ref, cluster.StoredBackup.Usable)
	if s.Must(err); backup == nil {
		t.Fatal("there is no complete backup")
	}
	for _, step := range []struct {
		name string
		do   func(*kinetest.System, string)
	}{
		{"8 a damaged backup is refused", damagedBackupIsRefused},
		{"8 a deleted namespace is back", deletedNamespaceIsBack},
		{"8 a restore fills an empty database", restoreFillsAnEmptyDatabase},
		{"8 a recovery fills an empty database only when it is told to", recoveryFillsAnEmptyDatabase},
	} {
		s.Step(step.name, func(s *kinetest.System) { step.do(s, backup.Key) })
	}
	s.Step("12 the password is in no history", (*kinetest.System).WantNoPassword)
}

func recoveryNeedsNoBackup(s *kinetest.System) {
	s.Put("last")
	s.LoseAll()
	s.Ichor(e2e.OK, []string{"has no backups"}, "backups", kinetest.Name)
	s.Ichor(e2e.OK, []string{"is back: 2 nodes", keptObjects}, "recover", kinetest.Name, "--yes")
	s.WantObjects("last")
	s.WantNodes(kinetest.Name, 2)
	s.WantEmptyEtcd()
}

func damagedBackupIsRefused(s *kinetest.System, key string) {
	parts, err := filepath.Glob(filepath.Join(s.Dir(), "store", key+".parts", "*", "*"))
	if s.Must(err); len(parts) == 0 {
		s.T.Fatalf("%s has no parts", key)
	}
	whole, err := os.ReadFile(parts[0])
	s.Must(err)
	before := s.ControlPlanes()
	s.Must(os.WriteFile(parts[0], whole[:len(whole)/2], 0o600))
	s.Ichor(e2e.Invalid, []string{"damaged"}, "restore", kinetest.Name, "--snapshot", key, "--yes")
	s.Must(os.WriteFile(parts[0], whole, 0o600))
	if now := s.ControlPlanes(); !slices.Equal(now, before) {
		s.T.Errorf("control planes before %v, now %v", before, now)
	}
	s.WantObjects("shop")
}

// deleteNamespace also does the work of Kubernetes' controller for namespaces, for the objects of Put.
func deleteNamespace(s *kinetest.System, name string) {
	ctx, core := s.T.Context(), s.Kube(kinetest.Name).CoreV1()
	s.Must(core.Secrets(name).Delete(ctx, "note", metav1.DeleteOptions{}))
	s.Must(core.ConfigMaps(name).Delete(ctx, "note", metav1.DeleteOptions{}))
	s.Must(core.RESTClient().Delete().AbsPath("/apis/example.com/v1/namespaces", name, "notes/note").Do(ctx).Error())
	s.Must(core.Namespaces().Delete(ctx, name, metav1.DeleteOptions{}))
	s.Until("the namespace is gone", func() bool {
		n, err := core.Namespaces().Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			n.Spec.Finalizers = nil
			_, _ = core.Namespaces().Finalize(ctx, n, metav1.UpdateOptions{}) // the next round shows it
		}
		return apierrors.IsNotFound(err)
	})
}

func deletedNamespaceIsBack(s *kinetest.System, key string) {
	deleteNamespace(s, "shop")
	s.WantNoObjects("shop")
	s.Put("later")
	s.Ichor(e2e.OK, []string{"later changes are lost", "from before the restore back"}, "restore", kinetest.Name, "--snapshot", key, "--yes")
	s.WantObjects("shop")
	s.WantNoObjects("later")
	s.WantNodes(kinetest.Name, 2)
	s.WantEmptyEtcd()
	if !slices.Contains(s.BackedUp(), kinetest.KeysOf("shop")[0]) || slices.Contains(s.BackedUp(), kinetest.KeysOf("later")[0]) {
		s.T.Error("the latest backup has the objects from before the restore")
	}
}

func restoreFillsAnEmptyDatabase(s *kinetest.System, key string) {
	s.Must(s.Postgres.Exec(s.T.Context(), kinetest.Database, "DROP TABLE kine, ichor_cluster"))
	s.Ichor(e2e.Invalid, []string{"is empty", "--snapshot"}, "restore", kinetest.Name, "--yes")
	s.Ichor(e2e.OK, []string{"is restored"}, "restore", kinetest.Name, "--snapshot", key, "--yes")
	s.WantObjects("shop")
	s.WantNodes(kinetest.Name, 2)
}

func recoveryFillsAnEmptyDatabase(s *kinetest.System, key string) {
	s.LoseAll()
	s.Must(s.Postgres.Exec(s.T.Context(), kinetest.Database, "TRUNCATE kine"))
	s.Ichor(e2e.Invalid, []string{"is empty", "--backup"}, "recover", kinetest.Name, "--yes")
	s.SetURL(s.NewDatabase("second"))
	s.Ichor(e2e.OK, []string{"is back: 2 nodes"}, "recover", kinetest.Name, "--backup", key, "--yes")
	s.WantObjects("shop")
	s.WantNodes(kinetest.Name, 2)
}
