//go:build systems

package sqlite

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestLife(t *testing.T) {
	t.Parallel()
	s := start(t, e2e.Options{Settings: e2e.UpgradeSettings, Cloud: "cloudscale"})
	s.step("a key that cannot replicate is refused", s.wrongKeys)
	s.step("create", s.Create)
	s.step("a reboot, an upgrade, a new image and a new key lose no write", s.changes)
	s.step("there is never a second control plane", s.noSecond)
	s.step("the restore of a running control plane loses no write", s.restoreRunning)
	s.step("a deletion and a recovery lose no write", s.deleteAndRecover)
	s.step("the secret is in no history, log, plan or pod", s.secretIsNowhere)
}

func (s *system) wrongKeys() {
	s.gateway.Intercept(seaweedfs.NoDeletions)
	for _, c := range [][2]string{{seaweedfs.Writer, "refuses to delete"}, {seaweedfs.Reader, "AccessDenied"}, {"nobody", "correct the key"}} {
		s.SetURL(s.gateway.URL(c[0], prefix))
		s.Ichor(e2e.Failed, c[1:], "doctor", "-f", s.Path)
		s.Ichor(e2e.Invalid, c[1:], "plan", "-f", s.Path)
		s.Ichor(e2e.Invalid, c[1:], "apply", "-f", s.Path, "--yes")
		s.gateway.Intercept(nil)
	}
	s.WantEmpty()
	s.SetURL(s.URL)
}

func (s *system) changes() {
	folder, revision := s.folder(), s.revision()
	s.SetURL(s.gateway.URL(seaweedfs.OtherWriter, prefix))
	s.Edit(func(spec *cluster.Spec) { spec.Talos.Version, spec.Kine.Image = e2e.NewTalos, spec.Kine.Image+".1" })
	s.WhileWriting(func() { s.Apply([]string{"kine has new settings"}, "--single-control-plane") })
	s.putReplicated("first")
	s.WantEmptyEtcd()
	if s.wantRaise(revision, false); s.folder() != folder {
		s.T.Errorf("the generation was %s, and is %s", folder, s.folder())
	}
}

const otherFlavor = "flex-16-4"

func (s *system) noSecond() {
	before, restore := s.ControlPlanes(), []string{string(remedy.Restore(name))}
	s.Ichor(e2e.Conflict, restore, "replace", name, before[0])
	s.Edit(func(spec *cluster.Spec) { spec.ControlPlane.Replicas = 3 })
	s.Ichor(e2e.Invalid, []string{"must be 1"}, s.Command()...)
	s.Edit(func(spec *cluster.Spec) { spec.ControlPlane.Replicas, spec.ControlPlane.Flavor = 1, otherFlavor })
	s.Ichor(e2e.Failed, restore, s.Command()...)
	if now := s.ControlPlanes(); !slices.Equal(now, before) {
		s.T.Errorf("control planes before %v, now %v", before, now)
	}
}

func (s *system) restoreRunning() {
	old, revision := s.folder(), s.revision()
	s.WhileWriting(func() { s.Ichor(e2e.OK, []string{noWriteLost}, "restore", name, "--yes") })
	_, err := s.s3.Get(s.T.Context(), old+"final")
	s.Must(err)
	s.wantRaise(revision, true)
	s.WantNodes(name, 2)
	s.Apply(nil) // it compares the machine with its flavor
	if protected := s.record().Survivors.Nodes; len(protected) > 0 {
		s.T.Errorf("%v are protected", protected)
	}
}

func (s *system) deleteAndRecover() {
	s.Put("saved")
	s.Ichor(e2e.OK, []string{"is stored and verified"}, "backup", name)
	if !slices.Contains(s.BackedUp(), kinetest.KeysOf("saved")[3]) {
		s.T.Error("the backup lacks the last write before it")
	}
	kept := "stays in s3://" + seaweedfs.Bucket + "/" + prefix + "/" + s.record().Ref.UID
	s.Put("last")
	s.Ichor(e2e.OK, []string{kept}, "delete", name, "--yes")
	s.WantEmpty()
	s.Ichor(e2e.OK, []string{"is back: 2 nodes", noWriteLost}, "recover", name, "--yes")
	s.WantObjects("first")
	s.WantObjects("last")
}

func (s *system) secretIsNowhere() {
	for _, format := range []string{"text", "json"} {
		s.Ichor(e2e.OK, nil, "status", name, "--drift", "-o", format)
	}
	export := filepath.Join(s.Dir(), "export")
	s.Ichor(e2e.OK, nil, "export", name, "--out", export)
	page, err := os.ReadFile(filepath.Join(export, "README.md"))
	if s.Must(err); !strings.Contains(string(page), strings.Trim(s.folder()[len(prefix):], "/")) {
		s.T.Errorf("the export does not name the generation:\n%s", page)
	}
	s.SetURL(s.URL)
	s.Ichor(e2e.OK, []string{"spec.kine.url"}, "plan", "-f", s.Path, "--single-control-plane", "-o", "json")
	pod, err := s.Kube(name).CoreV1().Pods(metav1.NamespaceSystem).Get(s.T.Context(), "ichor-kine-"+s.plane(), metav1.GetOptions{})
	s.Must(err)
	text, err := json.Marshal(pod)
	s.Must(err)
	s.WantNoPasswordIn("the mirror pod or the export's page", append(text, page...))
	s.WantNoPassword()
}

// TestOtherProviders creates a cluster of one machine on a pool, from the file of ichor init, and one on AWS.
func TestOtherProviders(t *testing.T) {
	t.Parallel()
	s := start(t, e2e.Options{Cloud: "aws"})
	pool, err := stack.StartMachines(t.Context(), s.CloudURL, 1, e2e.NewTalos)
	s.Must(err)
	s.Ichor(e2e.OK, nil, append([]string{
		"init", name, "--datastore", "sqlite", "--kine-url", "file:" + s.URLFile, "--kine-ca", "file:" + s.CAFile, "--kine-image", kinetest.Image,
	}, pool.InitFlags()...)...)
	s.Ichor(e2e.OK, []string{"is ready"}, "apply", "-f", filepath.Join(s.Dir(), name+".yaml"), "--yes")
	s.Put("home")
	s.Ichor(e2e.OK, []string{noWriteLost}, "restore", name, "--yes")
	s.WantObjects("home")
	s.Ichor(e2e.OK, nil, "delete", name, "--yes")

	s.Edit(func(spec *cluster.Spec) { spec.NodeGroups[0].Min, spec.NodeGroups[0].Count = 0, new(0) })
	s.Create()
	s.putReplicated("cloud")
	s.WantNoObjects("home")
}
