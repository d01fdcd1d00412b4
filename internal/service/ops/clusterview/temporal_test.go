package clusterview

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

// server is a real Temporal server with fake workflows that have the messages of Ichor's.
type server struct {
	client client.Client
	addr   string
}

// hang limits every wait of these tests. It only ends one that is broken.
const hang = 5 * time.Minute

func startServer(t *testing.T) *server {
	t.Helper()
	t.Setenv("HOME", t.TempDir()) // commands read their user's folders
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(os.Getenv("HOME"), "config"))
	dev := devserver.Test(t, "../../../../bin/tools/temporal")
	return &server{client: dev.Client, addr: dev.Address}
}

// runWorker runs a worker for the time of the test. Commands ask Temporal for workers, so it returns when Temporal shows one.
func (s *server) runWorker(t *testing.T, w worker.Worker) {
	t.Helper()
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Stop)
	until(t, "Temporal shows the worker", func() bool { return runs.NoWorkers(t.Context(), s.client, api.TaskQueue) == "" })
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(hang); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("it never happened: %s", what)
		}
	}
}
