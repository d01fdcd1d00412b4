package worker

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestReleasedRunsGoOn runs two current workers on a Temporal database with running workflows of f8892d5. Each run is taken over once.
// Their cloud does not answer, which proves nothing about machines.
func TestReleasedRunsGoOn(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "store.key"), 0o600); err != nil { // Git keeps no modes
		t.Fatal(err)
	}
	cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(cloud.Close)
	for k, v := range map[string]string{
		"HOME": dir, "XDG_CONFIG_HOME": filepath.Join(dir, "config"), "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
		"CLOUDSCALE_API_TOKEN": "token", "TEMPORAL_CONFIG_FILE": filepath.Join(dir, "temporal.toml"),
	} {
		t.Setenv(k, v)
	}
	s := formerServer(t, dir)
	t.Setenv("TEMPORAL_ADDRESS", s.Address)
	r := &runsOfThen{t: t, client: s.Client}
	lifecycle, group := cluster.LifecycleID("roll"), cluster.GroupID("roll", "general")
	for id, request := range map[string]any{lifecycle: api.UpgradeRequest{Reason: "a test"}, group: api.ScaleRequest{Reason: "a test"}} {
		if err := r.client.SignalWorkflow(t.Context(), id, "", api.SignalPause, request); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			ended <- run(ctx, []string{
				"--store", "file://" + filepath.Join(dir, "store"), "--cloudscale-url", cloud.URL + "/", "--metrics-listen", "",
				"--log-level", "error",
			})
		}()
		t.Cleanup(func() {
			stop()
			if err := <-ended; err != nil {
				t.Errorf("the worker ended: %v", err)
			}
		})
	}

	r.until("the upgrade goes on, and is paused", func() bool {
		var st api.UpgradeStatus
		r.query(lifecycle, api.QueryUpgrade, &st)
		return st.Paused && st.State.Begun && st.State.Pause.Reason == "a test"
	})
	var members api.GroupStatus
	if r.query(group, api.QueryGroup, &members); !members.Adopting || len(members.Members) > 0 {
		t.Errorf("the group claims to know its machines: %+v", members)
	}
	var creation api.Progress
	if r.query(cluster.LifecycleID("begun"), api.QueryProgress, &creation); !strings.Contains(strings.Join(creation.Notes, " "), "of Ichor 0.1.0") {
		t.Errorf("the creation does not tell of its takeover: %+v", creation)
	}
	if latest, err := (lifecycleRuns{r.client}).Latest(t.Context(), "roll"); err != nil || latest.ID == latest.Current {
		t.Errorf("a source would not know the run as its own: %+v, %v", latest, err)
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

// runsOfThen calls running workflows.
type runsOfThen struct {
	t      *testing.T
	client client.Client
}

// until waits for a condition, with a time limit that only matters when something is broken.
func (r *runsOfThen) until(what string, ok func() bool) {
	r.t.Helper()
	for end := time.Now().Add(3 * time.Minute); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatalf("it never happened: %s", what)
		}
	}
}

func (r *runsOfThen) query(id, kind string, out any) {
	r.t.Helper()
	var last error
	r.until(id+" answers "+kind, func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
		defer cancel()
		v, err := r.client.QueryWorkflow(ctx, id, "", kind)
		if err == nil {
			err = v.Get(out)
		}
		if err != nil && (last == nil || err.Error() != last.Error()) {
			r.t.Logf("%s of %s: %v", kind, id, err)
		}
		last = err
		return err == nil
	})
}
