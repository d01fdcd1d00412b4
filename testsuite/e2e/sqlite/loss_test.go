//go:build systems

package sqlite

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestLosses(t *testing.T) {
	t.Parallel()
	s := start(t, e2e.Options{Settings: map[string]string{"ICHOR_NODE_INTERVAL": "3s"}})
	s.Create()
	s.Put("saved")
	s.Ichor(e2e.OK, nil, "backup", name)
	s.step("the replica wins over a disk that is rolled back or wiped", s.replicaWins)
	s.step("the machine is destroyed", s.destroyed)
	s.step("the old control plane returns", s.oldReturns)
	s.step("an empty replica is not served", s.emptyReplica)
}

// endProtection waits until the worker node is protected.
func (s *system) endProtection() {
	s.Until("the worker node is protected", func() bool { return len(s.record().Survivors.Nodes) == 1 })
	s.Ichor(e2e.OK, nil, "unprotect", name)
}

func (s *system) replicaWins() {
	earlier := s.T.TempDir()
	s.whileOff(func(disk string) { s.Must(os.CopyFS(earlier, os.DirFS(disk))) })
	s.putReplicated("later")
	for _, files := range []string{earlier, s.T.TempDir()} {
		revision := s.revision()
		s.whileOff(func(disk string) { s.Must(errors.Join(os.RemoveAll(disk), os.CopyFS(disk, os.DirFS(files)))) })
		s.WantObjects("later")
		s.wantRaise(revision, true)
		s.endProtection()
	}
}

// destroyed leaves the time that an upload takes to make bench and make real-cluster.
func (s *system) destroyed() {
	s.putReplicated("last")
	revision := s.revision()
	s.ByHand(name, s.plane(), stack.Vanish)
	s.Ichor(e2e.OK, []string{lastWriteOf, "ichor unprotect"}, "recover", name, "--yes")
	s.WantObjects("last")
	s.wantRaise(revision, true)
	s.WantNodes(name, 2)
	s.endProtection()
}

// oldReturns keeps the new control plane from its generation until the old one is back, since the restore would delete that.
func (s *system) oldReturns() {
	old, folder := s.plane(), s.folder()
	s.gateway.Intercept(seaweedfs.Away)
	s.Put("unsent")
	var restore <-chan stack.Result
	s.whileOff(func(string) {
		var asked atomic.Bool
		s.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, ".ltx") && r.Header.Get("Range") == "" && !strings.Contains(r.URL.Path, folder) {
				asked.Store(true)
				seaweedfs.Cut()
			}
			pass.ServeHTTP(w, r)
		})
		restore = s.Background("restore", name, "--yes")
		s.untilAsked()
		s.Ichor(e2e.OK, nil, "resume", name)
		s.Until("the new control plane asks for its generation", asked.Load)
	})
	s.Until("the old control plane has ended its generation", func() bool { return s.logged(old, "never serves it again") > 0 })
	if next, err := s.s3.Keys(s.T.Context(), s.folder()); err != nil || len(next) != 1 || s.logged(old, `"serving the database"`) != 1 {
		s.T.Errorf("it has served again, or the current generation has %q: %v", next, err)
	}
	s.gateway.Intercept(nil)
	s.CheckResult(<-restore, e2e.OK, []string{lastWriteOf}, "ichor restore")
	s.WantObjects("last")
	s.WantNoObjects("unsent")
}

func (s *system) emptyReplica() {
	s.whileOff(func(disk string) { s.Must(errors.Join(os.RemoveAll(disk), s.s3.Delete(s.T.Context(), s.folder()))) })
	s.Until("kine names the way out", func() bool { return s.logged(s.plane(), "--snapshot") > 0 })
	if s.logged(s.plane(), `"serving the database"`) != 1 {
		s.T.Error("it has served an empty database")
	}
	s.Ichor(e2e.Invalid, []string{"is empty", "--snapshot latest"}, "restore", name, "--yes")
	s.LoseAll()
	s.Ichor(e2e.OK, []string{"is back: 2 nodes"}, "recover", name, "--backup", "latest", "--yes")
	s.WantObjects("saved")
	s.WantNoObjects("later")
}

// TestBucketOutage makes the bucket unreachable, while the API must keep working.
// ICHOR_OUTAGE sets its least length: `make e2e-long` uses ten minutes.
func TestBucketOutage(t *testing.T) {
	t.Parallel()
	var told atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "the replica has not been seen to get writes since") {
			told.Store(true)
		}
	}))
	t.Cleanup(hook.Close)
	s := start(t, e2e.Options{Settings: map[string]string{
		"ICHOR_NODE_INTERVAL": "3s", "ICHOR_NOTIFY_AFTER": "1s", "ICHOR_NOTIFY": "webhook url=env:HOOK_URL", "HOOK_URL": hook.URL,
	}})
	length, err := time.ParseDuration(cmp.Or(os.Getenv("ICHOR_OUTAGE"), "70s"))
	s.Must(err)
	s.Create()
	s.Edit(func(spec *cluster.Spec) { spec.Talos.Version = e2e.NewTalos })
	upgrade := s.Command("--single-control-plane")
	s.WhileWriting(func() {
		s.gateway.Intercept(seaweedfs.Away)
		over := time.After(length)
		s.Until("a notification names the lag", told.Load)
		s.Ichor(e2e.Conflict, []string{"does not answer"}, upgrade...)
		s.Ichor(e2e.NotReady, []string{"does not answer"}, "backup", name)
		<-over
		s.Put("during")

		s.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) { // only the uploads of the control plane still fail
			if r.Method != http.MethodGet && strings.HasSuffix(r.URL.Path, ".ltx") {
				seaweedfs.Cut()
			}
			pass.ServeHTTP(w, r)
		})
		s.Ichor(e2e.Conflict, []string{"the last write in the replica"}, upgrade...)
		restore := s.Background("restore", name, "--yes")
		s.untilAsked()
		s.gateway.Intercept(nil)
		s.Ichor(e2e.OK, nil, "resume", name)
		s.CheckResult(<-restore, e2e.OK, []string{noWriteLost}, "ichor restore")
	})
	s.WantObjects("during")
}
