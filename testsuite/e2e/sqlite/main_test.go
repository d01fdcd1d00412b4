//go:build systems

// Package sqlite tests clusters with the datastore sqlite, with real API servers, the real ichor-kine and a real S3 server.
package sqlite

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/sqlite"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/e2e/kinetest"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { kinetest.Main(m, "tools/weed") }

const (
	name, prefix = kinetest.Name, "clusters"

	noWriteLost, lastWriteOf = "no write was lost", "whose last write is of"
)

type system struct {
	*kinetest.System
	s3      *seaweedfs.Server
	gateway *seaweedfs.Gateway
}

// start runs a system with an empty bucket. No backups are taken but those that a test asks for.
func start(t *testing.T, o e2e.Options) *system {
	t.Helper()
	s := &system{System: kinetest.StartWithoutServer(t, o, cluster.DatastoreSQLite, 1)}
	var err error
	s.s3, err = seaweedfs.New(t.Context(), s.Program("tools/weed"), t.TempDir(), s.Secrets.Plant("the secret of the bucket"))
	s.Must(err)
	t.Cleanup(func() { s.Must(s.s3.Stop()) })
	s.gateway, err = s.s3.Gateway("127.0.0.1")
	s.Must(err)
	t.Cleanup(func() { s.Must(s.gateway.Close()) })
	s.Must(os.WriteFile(s.CAFile, s.gateway.CA, 0o600))
	s.URL = s.gateway.URL(seaweedfs.Writer, prefix)
	s.SetURL(s.URL)
	s.Edit(func(spec *cluster.Spec) { spec.Backup = &cluster.Backup{Off: true} })
	s.StartWorker()
	return s
}

func (s *system) step(name string, do func()) { s.Step(name, func(*kinetest.System) { do() }) }

func (s *system) record() cluster.Record {
	rec, _, err := s.Store().Record(s.T.Context(), name)
	s.Must(err)
	return rec
}

// folder is that of the current generation, with a slash.
func (s *system) folder() string {
	rec := s.record()
	return fmt.Sprintf("%s/%s/%d/", prefix, rec.Ref.UID, rec.Replica.Generation)
}

func (s *system) plane() string { return s.record().ControlPlanes[0].Name }

// putReplicated is Put, and waits until the current generation has that.
func (s *system) putReplicated(namespace string) {
	s.Put(namespace)
	db, err := secrets.ParseBucket(secrets.NewValue([]byte(s.URL)), secrets.NewValue(s.gateway.CA))
	s.Must(err)
	rec := s.record()
	replica, err := sqlite.Open(db, rec.Ref.UID, func() (string, error) { return s.T.TempDir(), nil })
	s.Must(err)
	s.Until("the replica has the namespace "+namespace, func() bool {
		missing := kinetest.KeysOf(namespace)
		err := replica.Read(s.T.Context(), rec.Replica.Generation, func(k cluster.StoredKey) error {
			missing = slices.DeleteFunc(missing, func(key string) bool { return key == k.Key })
			return nil
		})
		return err == nil && len(missing) == 0
	})
}

// revision returns the present one.
func (s *system) revision() (n int64) {
	api := s.Kube(name).CoreV1().Namespaces()
	stack.Eventually(s.T, "list namespaces", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		list, err := api.List(ctx, metav1.ListOptions{})
		if err == nil {
			_, err = fmt.Sscan(list.ResourceVersion, &n)
		}
		return err
	})
	return n
}

// wantRaise requires that the revision has jumped beyond all that a lost file may have had, or that it has not.
func (s *system) wantRaise(from int64, want bool) {
	s.T.Helper()
	if now := s.revision(); now < from || now-from > 100_000_000 != want {
		s.T.Errorf("the revision went from %d to %d; want a raise: %t", from, now, want)
	}
}

// logged counts a text in the log of kine on a node.
func (s *system) logged(node, text string) int {
	log, err := os.ReadFile(filepath.Join(s.Dir(), "devcloud", "containers", "ichor-kine-"+node+".log"))
	s.Must(err)
	return strings.Count(string(log), text)
}

// disk returns the folder in which the control plane has its database.
func (s *system) disk() string {
	rec := s.record()
	found, err := filepath.Glob(filepath.Join(s.Dir(), "devcloud/volume-*/host/var/lib/ichor-kine-data", fmt.Sprint(rec.Ref.UID, "-", rec.Replica.Generation)))
	if s.Must(err); len(found) != 1 {
		s.T.Fatalf("the machines with the current generation have %q", found)
	}
	return found[0]
}

// whileOff turns the control plane off for a call, which begins when kine has let go of its folder.
func (s *system) whileOff(do func(disk string)) {
	disk := s.disk()
	s.ByHand(name, s.plane(), stack.Halt)
	folder, err := os.Open(filepath.Dir(disk))
	s.Must(err)
	s.Until("kine has ended", func() bool { return syscall.Flock(int(folder.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil })
	s.Must(folder.Close())
	do(disk)
	machine := s.MachinesOf(name)[s.plane()]
	stack.Eventually(s.T, "the cloud starts the machine", func(ctx context.Context) error { return s.Stack.ByHand(ctx, machine, stack.PowerOn) })
}

// untilAsked waits until a restore asks before it deletes a disk.
func (s *system) untilAsked() {
	s.Until("the restore asks", func() bool {
		p, _ := s.Progress(name)
		return strings.Contains(p.Blocked, "may have later writes")
	})
}
