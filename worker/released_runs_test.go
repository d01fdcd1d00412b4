package worker

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestOlderRunsEnd runs two current workers on a Temporal database with running workflows of f8892d5. Neither cloud nor cluster answers, so the
// groups do not come back, and the record has to say that they are due.
func TestOlderRunsEnd(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "store.key"), 0o600); err != nil { // Git keeps no modes
		t.Fatal(err)
	}
	cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.WriteHeader(http.StatusServiceUnavailable); r.Method != http.MethodGet {
			t.Errorf("the cloud gets %s %s", r.Method, r.URL)
		}
	}))
	t.Cleanup(cloud.Close)
	for k, v := range map[string]string{
		"HOME": dir, "XDG_CONFIG_HOME": filepath.Join(dir, "config"), "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
		"CLOUDSCALE_API_TOKEN": "token", "TEMPORAL_CONFIG_FILE": filepath.Join(dir, "temporal.toml"),
	} {
		t.Setenv(k, v)
	}
	s := formerServer(t, dir)
	t.Setenv("TEMPORAL_ADDRESS", s.Address)
	url := "file://" + filepath.Join(dir, "store")
	st, err := store.Open(t.Context(), store.Options{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
	// workUntil runs the workers until the record of roll is as wanted, with a time limit that only matters when something is broken.
	workUntil := func(done func(cluster.Record) bool) {
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
		var workers sync.WaitGroup
		defer func() { stop(); workers.Wait() }()
		for range 2 {
			workers.Go(func() {
				err := run(ctx, []string{"--store", url, "--cloudscale-url", cloud.URL + "/", "--metrics-listen", "", "--log-level", "error"})
				if err != nil && ctx.Err() == nil {
					t.Errorf("the worker ended: %v", err)
				}
			})
		}
		for ; ; time.Sleep(50 * time.Millisecond) {
			if rec, _, err := st.Record(ctx, "roll"); err != nil || ctx.Err() != nil {
				t.Fatalf("the record has %+v: %v", rec.Temporal, err)
			} else if done(rec) {
				return
			}
		}
	}
	stillRuns := func(id string) bool {
		info, err := runs{s.Client}.info(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		return api.Running(info.GetStatus())
	}

	upgrade, creation := cluster.LifecycleID("roll"), cluster.LifecycleID("begun")
	workUntil(func(rec cluster.Record) bool { return rec.Temporal.Store != "" }) // the claim follows the search for older runs
	for _, id := range []string{upgrade, creation, cluster.GroupID("roll", "general"), cluster.GroupID("roll", cluster.ControlPlaneGroup)} {
		if !stillRuns(id) {
			t.Fatalf("%s has ended", id)
		}
	}
	if err := s.Client.TerminateWorkflow(t.Context(), upgrade, "", "as advised"); err != nil {
		t.Fatal(err)
	}
	workUntil(func(rec cluster.Record) bool {
		return rec.Temporal.Restart && rec.Temporal.RepairOff && !slices.ContainsFunc(rec.GroupWorkflows, stillRuns)
	})
	if !stillRuns(creation) {
		t.Error("the creation has ended")
	}
}

// formerServer runs Temporal on the database of f8892d5.
func formerServer(t *testing.T, dir string) devserver.Server {
	t.Helper()
	packed, err := os.Open(filepath.Join(dir, "temporal.db.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = packed.Close() }() // opened for reading
	z, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	db := filepath.Join(dir, "temporal.db")
	if err := os.WriteFile(db, body, 0o600); err != nil {
		t.Fatal(err)
	}
	return devserver.Test(t, "../bin/tools/temporal", "--db-filename", db)
}
