package worker

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestReleasedRunsGoOn runs the current worker on a Temporal database with running workflows of
// f8892d5: they answer queries, accept updates and continue. Their cloud does not answer, which
// proves nothing about machines.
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
	r := &runsOfThen{t: t, client: s.Client}

	lifecycle, group := cluster.LifecycleID("roll"), cluster.GroupID("roll", "general")
	upgrade := func() (st api.UpgradeStatus) { r.query(lifecycle, api.QueryUpgrade, &st); return st }
	if st := upgrade(); !strings.Contains(st.Blocked, "installer ended with exit code 7") {
		t.Errorf("the upgrade is not blocked: %+v", st)
	}
	r.update(lifecycle, api.SignalPause, api.UpgradeRequest{RequestID: "one", Reason: "a test"})
	if st := upgrade(); !st.Paused {
		t.Errorf("the upgrade is not paused: %+v", st)
	}

	members := func() (st api.GroupStatus) { r.query(group, api.QueryGroup, &st); return st }
	if st := members(); st.Target != 2 || len(st.Members) != 2 {
		t.Errorf("the group has target %d and members %+v", st.Target, st.Members)
	}
	r.update(group, api.SignalPause, api.ScaleRequest{RequestID: "two", Origin: api.OriginPerson, Reason: "a test"})
	if st := members(); st.Paused == nil || len(st.Members) != 2 {
		t.Errorf("the group is not paused, or has lost a member: %+v", st)
	}

	creation := func() (p api.Progress) {
		r.query(cluster.LifecycleID("begun"), api.QueryProgress, &p)
		return p
	}
	if p := creation(); !strings.Contains(p.Blocked, "Invalid token") {
		t.Errorf("the creation is not blocked: %+v", p)
	}
	if err := r.client.SignalWorkflow(t.Context(), cluster.LifecycleID("begun"), "", api.SignalResume, nil); err != nil {
		t.Fatal(err)
	}
	r.until("the creation goes on", func() bool { return creation().Blocked == "" })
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

// update repeats a request until it is answered, as commands do: a worker that is held up for a second fails its workflow task.
func (r *runsOfThen) update(id, op string, req any) {
	r.t.Helper()
	r.until(id+" answers "+op, func() bool {
		h, err := r.client.UpdateWorkflow(r.t.Context(), client.UpdateWorkflowOptions{
			WorkflowID: id, UpdateID: op, UpdateName: op, Args: []any{req}, WaitForStage: client.WorkflowUpdateStageCompleted,
		})
		if err == nil {
			err = h.Get(r.t.Context(), nil)
		}
		_, failed := errors.AsType[*serviceerror.WorkflowNotReady](err)
		_, late := errors.AsType[*client.WorkflowUpdateServiceTimeoutOrCanceledError](err)
		if err != nil && !failed && !late {
			r.t.Fatalf("%s of %s: %v", op, id, err)
		}
		return err == nil
	})
}
