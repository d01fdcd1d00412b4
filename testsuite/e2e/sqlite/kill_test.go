//go:build systems

package sqlite

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

// firstFile is the one with which the worker fills a generation.
const firstFile = "/0000/0000000000000001-0000000000000001.ltx"

// TestKilledWorker kills the worker during a restore, which must continue. An unused generation may stay in the bucket.
func TestKilledWorker(t *testing.T) {
	t.Parallel()
	s := start(t, e2e.Options{})
	s.Create()
	s.Put("saved")
	s.Ichor(e2e.OK, nil, "backup", name)
	s.Put("later")
	s.restoreWithKills()
	s.WantObjects("later")
	s.restoreWithKills("--snapshot", "latest")
	s.WantObjects("saved")
	s.WantNoObjects("later")
}

// restoreWithKills kills the worker before and after each of its writes to the replica has taken effect.
func (s *system) restoreWithKills(flags ...string) {
	var (
		mu      sync.Mutex
		tries   = map[string]int{}
		filled  []string
		moments = make(chan struct{}, 4)
	)
	s.gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		write := path.Base(r.URL.Path)
		if r.Method != http.MethodPut || write != "closed" && !strings.HasSuffix(r.URL.Path, firstFile) {
			pass.ServeHTTP(w, r)
			return
		}
		mu.Lock()
		tries[write]++
		try := tries[write]
		if write != "closed" {
			filled = append(filled, r.URL.Path)
		}
		mu.Unlock()
		switch try {
		case 1:
			_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice the end of the client
		case 2:
			pass.ServeHTTP(httptest.NewRecorder(), r)
		default:
			pass.ServeHTTP(w, r)
			return
		}
		moments <- struct{}{}
		<-r.Context().Done()
		seaweedfs.Cut()
	})
	restore := s.Background(append([]string{"restore", name, "--yes"}, flags...)...)
	for range cap(moments) {
		select {
		case <-moments:
			s.KillWorker()
			s.StartWorker()
		case r := <-restore:
			s.T.Fatalf("the restore has ended early: %s", r)
		}
	}
	s.CheckResult(<-restore, e2e.OK, []string{"is restored"}, "ichor restore")
	s.WantNodes(name, 2)
	s.disk()
	mu.Lock()
	defer mu.Unlock()
	if len(slices.Compact(slices.Clone(filled))) != len(filled) || !strings.Contains(filled[len(filled)-1], s.folder()) {
		s.T.Errorf("the worker has filled %q, and the current generation is %s", filled, s.folder())
	}
}
